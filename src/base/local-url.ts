const LOOPBACK = /^(?:127\.|\[?::1\]?:|localhost:)/;

/** Whether only this machine reaches a `host:port`. */
export const isLoopback = (address: string): boolean => LOOPBACK.test(address);

export const isLocalUrl = (url: string): boolean =>
  url.startsWith('unix') || isLoopback(url.replace(/^https?:\/\//, ''));
