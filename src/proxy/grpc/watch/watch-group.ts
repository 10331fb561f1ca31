import type { ClientWatch } from './client-watch.js';
import { Feed, type FeedDependencies, type FeedOwner, type FeedSubject } from './feed.js';

/** How long the main feed may take to report a revision that another feed has reported already. */
const MAIN_FEED_TIMEOUT_MS = 1000;

/**
 * All clients that watch the same keys with the same credentials. The main feed serves the clients that are
 * up to date. A client that starts, or needs older events than the main feed has, gets its own feed. Once
 * that has caught up, the two feeds are merged.
 */
export class WatchGroup implements FeedOwner {
  readonly #subject: FeedSubject;
  readonly #dependencies: FeedDependencies;
  /** The number of feeds has changed. */
  readonly #onChange: (group: WatchGroup) => void;
  readonly #feeds = new Set<Feed>();
  #main: Feed | undefined;
  #isWaitingForMain = false;

  constructor(
    subject: FeedSubject,
    dependencies: FeedDependencies,
    onChange: (group: WatchGroup) => void,
  ) {
    this.#subject = subject;
    this.#dependencies = dependencies;
    this.#onChange = onChange;
  }

  get feedCount(): number {
    return this.#feeds.size;
  }

  get watchCount(): number {
    let count = 0;
    for (const feed of this.#feeds) count += feed.watches.size;
    return count;
  }

  place(watch: ClientWatch): void {
    const former = watch.source;
    // A member must check each new watch, because permissions may have changed, or the login may have
    // expired, since the other watches started.
    const isShared = watch.isCreated && this.#main?.covers(watch.position) === true;
    const feed = isShared && this.#main !== undefined ? this.#main : this.#open(watch);
    feed.add(watch);
    former?.remove(watch);
    if (former !== undefined) watch.stream.moved(former, feed);
  }

  advanced(feed: Feed): void {
    const main = this.#main;
    if (this.#feeds.size === 1 || main === undefined) return;
    if (feed.isCaughtUp && !main.isCaughtUp) this.#main = feed;
    const others = feed === this.#main ? [...this.#feeds] : [feed];
    for (const other of others) {
      if (other === this.#main || this.#main === undefined) continue;
      if (fits(other, this.#main)) moveAll(other, this.#main);
      else if (fits(this.#main, other)) {
        const former = this.#main;
        this.#main = other;
        moveAll(former, other);
      }
    }
    const isAhead = feed.isCaughtUp && feed.revision > (this.#main?.revision ?? 0);
    if (isAhead && this.#feeds.has(feed)) this.#waitForMain();
  }

  /**
   * Asks for the current revisions, so that feeds can be merged. The member of the main feed may have failed,
   * which is noticed late. If it does not answer in time, the newest feed becomes the main one.
   */
  #waitForMain(): void {
    if (this.#isWaitingForMain) return;
    this.#isWaitingForMain = true;
    for (const feed of this.#feeds) feed.requestProgress();
    this.#dependencies.clock.setTimeout(() => {
      this.#isWaitingForMain = false;
      const newest = this.#newestFeed();
      if (newest === this.#main) return;
      this.#main = newest;
      this.#waitForMain();
    }, MAIN_FEED_TIMEOUT_MS);
  }

  #newestFeed(): Feed | undefined {
    let newest = this.#main;
    for (const feed of this.#feeds) {
      if (feed.isCaughtUp && feed.revision > (newest?.revision ?? 0)) newest = feed;
    }
    return newest;
  }

  closed(feed: Feed): void {
    this.#feeds.delete(feed);
    if (feed === this.#main) [this.#main] = this.#feeds;
    this.#onChange(this);
  }

  #open(watch: ClientWatch): Feed {
    const feed = new Feed(this.#subject, watch.position, this.#dependencies, this);
    this.#feeds.add(feed);
    this.#main ??= feed;
    this.#onChange(this);
    return feed;
  }
}

/** Whether all clients of one feed would miss no event at another, and would not have to wait for any. */
function fits(from: Feed, to: Feed): boolean {
  // A watch that no member has accepted yet may still be refused.
  if (from.header === undefined || to.header === undefined || !to.isCaughtUp) return false;
  for (const { position } of from.watches) {
    // A member that does not know the client's last revision yet may have failed.
    if (!to.covers(position) || to.revision < (position ?? 0)) return false;
  }
  return true;
}

function moveAll(from: Feed, to: Feed): void {
  for (const watch of [...from.watches]) {
    to.add(watch);
    from.remove(watch);
    watch.stream.moved(from, to);
  }
}
