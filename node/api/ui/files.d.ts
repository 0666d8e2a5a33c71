/** Declares the non-script files that the bundler can import. */
declare module '*.css';
