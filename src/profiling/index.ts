export { Profiler, ProfilerBusyError } from './profiler.js';
