/** Downloads go through the API client, because a plain link would not send the token. */
import { printable } from '../../../protocols/schema/text.ts';
import { RequestButton } from './request-button.tsx';

/** The browser needs the object URL until it has started the download. */
const REVOKE_AFTER_MS = 60_000;

interface DownloadProps {
  readonly name: string;
  readonly label?: string;
  readonly load: () => BlobPart | Promise<BlobPart>;
}

export function Download({ name, label = 'Download', load }: DownloadProps) {
  const save = async (): Promise<void> => {
    const link = document.createElement('a');
    link.href = URL.createObjectURL(new Blob([await load()], { type: 'application/octet-stream' }));
    link.download = name.slice(name.lastIndexOf('/') + 1);
    link.click();
    setTimeout(() => URL.revokeObjectURL(link.href), REVOKE_AFTER_MS);
  };
  return <RequestButton label={label} title={`Download ${printable(name)}`} ask={save} />;
}

/**
 * Reads the response of a call with `parseAs: 'stream'` into a blob. Unlike the client's own parser, this also handles
 * an empty body.
 */
export const blobOf = async (call: Promise<{ readonly response: Response }>): Promise<Blob> =>
  (await call).response.blob();
