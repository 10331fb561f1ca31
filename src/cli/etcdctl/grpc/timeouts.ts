/** Node's longest timer. With a longer delay, timers fire at once. */
export const MAX_TIMER_MS = 2 ** 31 - 1;

/** gRPC allows no more digits in a timeout than eight. */
const MAX_TIMEOUT_VALUE = 99_999_999;
const TIMEOUT_UNITS = [
  ['m', 1],
  ['S', 1000],
  ['M', 60_000],
  ['H', 3_600_000],
] as const;

/** The `grpc-timeout` header for a call that must end within `timeoutMs`. */
export function encodeTimeout(timeoutMs: number): string {
  for (const [unit, unitMs] of TIMEOUT_UNITS) {
    const value = Math.max(Math.ceil(timeoutMs / unitMs), 1);
    if (value <= MAX_TIMEOUT_VALUE) return `${value}${unit}`;
  }
  return `${MAX_TIMEOUT_VALUE}H`;
}
