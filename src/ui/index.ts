export { readingMethods } from './reading-methods.js';
export { WebUi, type WebUiDependencies } from './web-ui.js';
