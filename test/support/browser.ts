import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import WebSocket from 'ws';
import type { Cleanup } from './cleanup.js';
import { makeTemporaryDirectory } from './directories.js';
import { PATIENCE_MS } from './wait.js';

const LOOK_INTERVAL_MS = 50;

interface Answer {
  readonly id?: number;
  readonly method?: string;
  readonly params?: { readonly entry?: { readonly text: string; readonly url?: string } };
  readonly result?: Readonly<Record<string, unknown>>;
  readonly error?: { readonly message: string };
}

/** How a tab looks at a page. */
export interface Look {
  readonly width: number;
  readonly height: number;
  readonly scheme: 'light' | 'dark';
}

/** A tab of a Chromium without a window, driven by the DevTools protocol. */
export class Tab {
  /** What the browser has complained about: refused scripts, errors that nobody caught. */
  readonly complaints: string[] = [];
  readonly #socket: WebSocket;
  readonly #waiting = new Map<number, (answer: Answer) => void>();
  #sessionId: string | undefined;
  #lastId = 0;

  private constructor(socket: WebSocket) {
    this.#socket = socket;
    socket.on('message', (data: Buffer) => this.#hear(JSON.parse(data.toString()) as Answer));
  }

  /** Opens an empty tab in a browser that ends with `cleanup`. */
  static async open(cleanup: Cleanup, chromium: string): Promise<Tab> {
    const directory = makeTemporaryDirectory();
    const browser = spawn(
      chromium,
      [
        '--headless=new',
        '--no-sandbox',
        '--disable-gpu',
        '--disable-dev-shm-usage',
        '--no-first-run',
        '--disable-background-networking',
        '--remote-debugging-port=0',
        `--user-data-dir=${directory}`,
        'about:blank',
      ],
      { stdio: ['ignore', 'ignore', 'pipe'] },
    );
    cleanup.after(async () => {
      if (browser.exitCode === null && browser.kill('SIGTERM')) await once(browser, 'exit');
      await removeProfile(directory);
    });
    const socket = new WebSocket(await addressOf(browser));
    await once(socket, 'open');
    const tab = new Tab(socket);
    const { targetId } = await tab.#send('Target.createTarget', { url: 'about:blank' });
    const attached = await tab.#send('Target.attachToTarget', { targetId, flatten: true });
    tab.#sessionId = String(attached.sessionId);
    await tab.#send('Log.enable');
    await tab.#send('Runtime.enable');
    await tab.#send('Page.enable');
    return tab;
  }

  async look({ width, height, scheme }: Look): Promise<void> {
    const features = [{ name: 'prefers-color-scheme', value: scheme }];
    await this.#send('Emulation.setEmulatedMedia', { features });
    const metrics = { width, height, deviceScaleFactor: 1, mobile: width < 600 };
    await this.#send('Emulation.setDeviceMetricsOverride', metrics);
  }

  async visit(url: string): Promise<void> {
    await this.#send('Page.navigate', { url });
  }

  /** The value of an expression in the page; promises are awaited. */
  async evaluate(expression: string): Promise<unknown> {
    const options = { expression, awaitPromise: true, returnByValue: true };
    const { result, exceptionDetails } = await this.#send('Runtime.evaluate', options);
    if (exceptionDetails !== undefined) throw new Error(JSON.stringify(exceptionDetails));
    return (result as { value?: unknown }).value;
  }

  /** Waits until an expression of the page is true; tells what the page showed instead. */
  async until(expression: string): Promise<void> {
    const deadlineMs = performance.now() + PATIENCE_MS;
    // While the page loads, an expression may find nothing to begin with.
    const isTrue = () => this.evaluate(`Boolean(${expression})`).catch(() => false);
    while (!(await isTrue())) {
      if (performance.now() > deadlineMs) {
        const shown = String(await this.evaluate('document.body.innerText'));
        throw new Error(`${expression} did not come true; the page shows:\n${shown}`);
      }
      await pause(LOOK_INTERVAL_MS);
    }
  }

  /** Waits until the page shows a text. */
  async shows(text: string): Promise<void> {
    await this.until(`document.body.innerText.includes(${JSON.stringify(text)})`);
  }

  /** Clicks the button, link or summary that has this text, once it is there. */
  async click(text: string): Promise<void> {
    const found = `[...document.querySelectorAll('a, button, summary')].find(
      (element) => element.innerText.includes(${JSON.stringify(text)}) && !element.disabled)`;
    await this.until(`((element) => element && (element.click(), true))(${found})`);
  }

  /** Types into a field, as by hand. */
  async type(selector: string, text: string): Promise<void> {
    await this.until(`document.querySelector(${JSON.stringify(selector)})`);
    await this.evaluate(`document.querySelector(${JSON.stringify(selector)}).select()`);
    await this.#send('Input.insertText', { text });
  }

  async press(key: string, code: number): Promise<void> {
    const event = { key, code: key, windowsVirtualKeyCode: code };
    const text = key === 'Enter' ? { text: '\r' } : {};
    await this.#send('Input.dispatchKeyEvent', { type: 'keyDown', ...event, ...text });
    await this.#send('Input.dispatchKeyEvent', { type: 'keyUp', ...event });
  }

  /** A picture of what is seen, as WebP. */
  async picture(): Promise<Buffer> {
    const { data } = await this.#send('Page.captureScreenshot', { format: 'webp', quality: 80 });
    return Buffer.from(String(data), 'base64');
  }

  #hear(answer: Answer): void {
    const { id, method, params } = answer;
    if (id !== undefined) this.#waiting.get(id)?.(answer);
    if (method === 'Log.entryAdded' && params?.entry !== undefined) {
      this.complaints.push(params.entry.text);
    }
    if (method === 'Runtime.exceptionThrown') this.complaints.push(JSON.stringify(params));
  }

  #send(method: string, params: object = {}): Promise<Readonly<Record<string, unknown>>> {
    const id = ++this.#lastId;
    const sessionId = this.#sessionId === undefined ? {} : { sessionId: this.#sessionId };
    this.#socket.send(JSON.stringify({ id, method, params, ...sessionId }));
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(new Error(`no answer to ${method}`)), PATIENCE_MS);
      this.#waiting.set(id, ({ result = {}, error }) => {
        clearTimeout(timer);
        this.#waiting.delete(id);
        if (error === undefined) resolve(result);
        else reject(new Error(`${method}: ${error.message}`));
      });
    });
  }
}

/** Where the browser listens for who drives it; it says so when it is ready. */
function addressOf(browser: ChildProcess): Promise<string> {
  return new Promise((resolve, reject) => {
    let said = '';
    browser.stderr?.on('data', (chunk: Buffer) => {
      said += chunk.toString();
      const address = /DevTools listening on (\S+)/.exec(said)?.[1];
      if (address !== undefined) resolve(address);
    });
    browser.once('exit', () => reject(new Error(`the browser has ended:\n${said}`)));
  });
}

/**
 * The browser's helpers may write a moment longer. The retries of `rmSync` do not help: they do not remove files that came
 * after the first attempt.
 */
async function removeProfile(directory: string): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      rmSync(directory, { recursive: true, force: true });
      return;
    } catch (error) {
      if (attempt === 100) throw error;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }
}
