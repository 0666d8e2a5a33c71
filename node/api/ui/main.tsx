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
startLive();
render(<Page />, root);
