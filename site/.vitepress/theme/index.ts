// Uses system fonts, which need no download and cause no layout shift.
import theme from 'vitepress/theme-without-fonts';
import './style.css';

export default theme;
