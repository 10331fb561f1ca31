/**
 * The load generator's process: takes one job from its parent, sends the result back and ends. A job that
 * goes on beside others says when it is ready and ends when it is told to.
 */
import { runAroundCallJob } from './around-call-load.js';
import { runBusyJob } from './busy-load.js';
import { runFanOutJob } from './fan-out-load.js';
import type { Job, ResultOf } from './jobs.js';
import { runKeepAliveJob } from './keep-alive-load.js';
import { runListJob } from './list-load.js';
import { runResumeJob } from './resume-load.js';
import { runUnaryJob } from './unary-load.js';
import { runWatchJob } from './watch-load.js';

function run(job: Job): Promise<ResultOf<Job>> {
  switch (job.kind) {
    case 'unary':
      return runUnaryJob(job);
    case 'list':
      return runListJob(job);
    case 'watch':
      return runWatchJob(job);
    case 'keep-alive':
      return runKeepAliveJob(job);
    case 'resume':
      return runResumeJob(job);
    case 'around-call':
      return runAroundCallJob(job);
    case 'busy':
    case 'fan-out': {
      const stopped = new Promise<void>((resolve) => process.once('message', () => resolve()));
      const control = { stopped, ready: () => process.send?.({ ready: true }) };
      return job.kind === 'busy' ? runBusyJob(job, control) : runFanOutJob(job, control);
    }
  }
}

process.once('message', (job: Job) => {
  const answer = (message: object): void => {
    process.send?.(message, () => process.exit(0));
  };
  run(job).then(
    (result) => answer({ result }),
    (error: unknown) => answer({ error: error instanceof Error ? error.message : String(error) }),
  );
});
