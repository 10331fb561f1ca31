import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { GatewayError, unconfirmed } from './gateway.js';

/** A question to the server, and how it stands. */
export interface Asked<Answer> {
  /** The last answer; it stays while the next one is awaited. */
  readonly answer: Answer | undefined;
  readonly error: Error | undefined;
  readonly isWaiting: boolean;
  /** No quorum has confirmed the answer. */
  readonly mayBeStale?: boolean;
}

/** Asks whenever `question`, which says all that the answer depends on, has changed. */
export function useAnswer<Answer>(
  question: string,
  ask: (signal: AbortSignal) => Promise<Answer>,
): Asked<Answer> {
  const [asked, setAsked] = useState<Asked<Answer>>(WAITING);
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    setAsked((last) => ({ ...last, error: undefined, isWaiting: true }));
    ask(signal).then(
      (answer) => {
        const mayBeStale = unconfirmed.has(signal);
        if (!signal.aborted) setAsked({ answer, error: undefined, isWaiting: false, mayBeStale });
      },
      (error: Error) => {
        if (!signal.aborted) setAsked({ answer: undefined, error, isWaiting: false });
      },
    );
    return () => controller.abort();
  }, [question]);
  return asked;
}

const WAITING = { answer: undefined, error: undefined, isWaiting: true };

/** The last answer, and the error if the question after it has failed. */
export type Polled<Answer> = Pick<Asked<Answer>, 'answer' | 'error'>;

/** The metrics have some hundred kilobytes, and take the server some milliseconds. */
const INTERVAL_MS = 5000;
/** After the first answer, since two are needed for a rate. */
const FIRST_INTERVAL_MS = 1000;
/** A member that hangs must not go on looking well. */
const POLL_TIMEOUT_MS = 10_000;

/** Asks again and again while the tab is seen, and at once when `question` has changed. */
export function usePolled<Answer>(
  question: string,
  ask: (signal: AbortSignal) => Promise<Answer>,
): Polled<Answer> {
  const [polled, setPolled] = useState<Polled<Answer>>(WAITING);
  useEffect(() => {
    let isOver = false;
    let timer: number | undefined;
    const next = async (pauseMs: number): Promise<void> => {
      if (!document.hidden) {
        const outcome = await ask(AbortSignal.timeout(POLL_TIMEOUT_MS)).then(
          (answer) => ({ answer, error: undefined }),
          (error: Error) => ({ error }),
        );
        if (!isOver) setPolled((last) => ({ ...last, ...outcome }));
      }
      if (!isOver) timer = setTimeout(() => next(INTERVAL_MS), pauseMs);
    };
    void next(FIRST_INTERVAL_MS);
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [question]);
  return polled;
}

/** What stands in place of an answer that has not come, or was an error. */
export function Answered<Answer>({
  asked,
  children,
}: {
  readonly asked: Asked<Answer>;
  readonly children: (answer: Answer) => ComponentChildren;
}) {
  const { answer, error, isWaiting, mayBeStale } = asked;
  if (error !== undefined) return <Problem error={error} />;
  if (answer === undefined) return <p class="soft">Loading…</p>;
  return (
    <div aria-busy={isWaiting}>
      {mayBeStale === true && (
        <p class="stale warning">
          No quorum. This is a serializable read from this member, and may be stale.
        </p>
      )}
      {children(answer)}
    </div>
  );
}

export function Problem({ error }: { readonly error: Error }) {
  const isRefused = error instanceof GatewayError && error.isRefused;
  return (
    <p class="problem" role="alert">
      {error.message}
      {isRefused && ': your roles do not grant read access'}
    </p>
  );
}
