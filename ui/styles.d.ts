/** The bundler collects imported styles into page.css. */
declare module '*.css';
