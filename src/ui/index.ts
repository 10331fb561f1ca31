export { readingMethods } from './reading-methods.js';
export { WebUi } from './web-ui.js';
