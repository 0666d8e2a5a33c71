import { useState } from 'preact/hooks';
import { messageOf } from './api.ts';

interface RequestButtonProps {
  readonly label: string;
  /** A fuller description, for buttons that share a label. */
  readonly title?: string;
  /** For a request that cannot be undone: the question that the user must confirm first. */
  readonly question?: string;
  readonly ask: () => Promise<unknown>;
}

/** A button that sends one API request. An error is shown beside it; a success shows up in the page's data. */
export function RequestButton({ label, title, question, ask }: RequestButtonProps) {
  const [isBusy, setBusy] = useState(false);
  const [refusal, setRefusal] = useState<string | null>(null);
  const press = async (): Promise<void> => {
    if (question !== undefined && !confirm(question)) return;
    setBusy(true);
    setRefusal(await ask().then(() => null, messageOf));
    setBusy(false);
  };
  return (
    <>
      <button type="button" onClick={press} disabled={isBusy} aria-label={title} title={title}>
        {label}
      </button>
      {refusal !== null && (
        <span class="refusal" role="status">
          {refusal}
        </span>
      )}
    </>
  );
}
