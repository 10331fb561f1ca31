import { createHash } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';

/** The output directory of scripts/bundle-page.mjs. */
const DIRECTORY = fileURLToPath(new URL('../../page', import.meta.url));

const CONTENT_TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
};

/**
 * The web UI may load only its own scripts and styles, and may not be embedded in a frame. Browsers refuse
 * inline scripts, `eval`, and everything else that could turn stored text into markup.
 */
const CONTENT_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
].join('; ');

const HEADERS = {
  'Content-Security-Policy': CONTENT_POLICY,
  'Cross-Origin-Opener-Policy': 'same-origin',
  'Cross-Origin-Resource-Policy': 'same-origin',
  'Referrer-Policy': 'no-referrer',
  'X-Content-Type-Options': 'nosniff',
  'X-Frame-Options': 'DENY',
  // Browsers ask for each file every time, and get a short response if it has not changed.
  'Cache-Control': 'no-cache',
};

interface Asset {
  readonly contentType: string;
  readonly packed: Buffer;
  readonly plain: Buffer;
  readonly tag: string;
}

/** The files of the web UI, kept in memory. */
export class Assets {
  /** A member opens the web UI again after a repair. By then, an upgrade may have replaced the files. */
  static #loaded: Assets | undefined;
  readonly #files: ReadonlyMap<string, Asset>;

  private constructor(files: ReadonlyMap<string, Asset>) {
    this.#files = files;
  }

  /** Rejects with the system's error if the web UI was not built. */
  static async load(): Promise<Assets> {
    Assets.#loaded ??= await Assets.#read();
    return Assets.#loaded;
  }

  static async #read(): Promise<Assets> {
    const names = await readdir(DIRECTORY);
    const files = await Promise.all(
      names.map(async (name): Promise<[string, Asset]> => {
        const plain = await readFile(join(DIRECTORY, name));
        const tag = `"${createHash('sha256').update(plain).digest('base64url').slice(0, 16)}"`;
        const contentType = CONTENT_TYPES[extname(name)] ?? 'application/octet-stream';
        return [name, { contentType, plain, tag, packed: await promisify(gzip)(plain) }];
      }),
    );
    return new Assets(new Map(files));
  }

  /** Responds with a file; returns false if it does not exist. */
  answer(name: string, request: IncomingMessage, response: ServerResponse): boolean {
    const asset = this.#files.get(name);
    if (asset === undefined) return false;
    const headers = { ...HEADERS, ETag: asset.tag };
    if (request.headers['if-none-match'] === asset.tag) {
      response.writeHead(304, headers).end();
      return true;
    }
    const isPacked = /\bgzip\b/.test(String(request.headers['accept-encoding']));
    const body = isPacked ? asset.packed : asset.plain;
    response.writeHead(200, {
      ...headers,
      ...(isPacked ? { 'Content-Encoding': 'gzip' } : {}),
      Vary: 'Accept-Encoding',
      'Content-Type': asset.contentType,
      'Content-Length': body.length,
    });
    response.end(request.method === 'HEAD' ? undefined : body);
    return true;
  }
}
