import { render } from 'preact';
import { startLive } from './live.ts';
import { Page } from './page.tsx';
import '@fontsource-variable/inter/wght.css';
import './styles/tokens.css';
import './styles/base.css';
import './styles/page.css';
import './styles/pictures.css';
import './styles/views.css';
import './styles/functions.css';

const root = document.getElementById('app');
if (root === null) throw new Error('the page has no #app element');
// The Back button can revive a whole page, whose user may have signed out on a later page of this tab.
addEventListener('pageshow', ({ persisted }) => {
  if (!persisted) return;
  document.body.replaceChildren();
  location.reload();
});
startLive();
render(<Page />, root);
