export { readingMethods } from './reading-methods.js';
export { WebUi, type WebUiOptions } from './web-ui.js';
