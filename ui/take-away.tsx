import { useEffect, useState } from 'preact/hooks';
import type { Key } from './keys.js';

/** How long the button tells what has happened. */
const OUTCOME_MS = 2000;
/** The browser reads a download's address some time after the click. */
const DOWNLOAD_START_MS = 60_000;

export function CopyButton({ text }: { readonly text: () => string }) {
  const [outcome, setOutcome] = useState<string>();
  useEffect(() => {
    if (outcome === undefined) return undefined;
    const timer = setTimeout(() => setOutcome(undefined), OUTCOME_MS);
    return () => clearTimeout(timer);
  }, [outcome]);
  const onClick = async () => setOutcome((await copy(text())) ? 'Copied' : 'Copy failed');
  return (
    <button type="button" aria-live="polite" onClick={onClick}>
      {outcome ?? 'Copy'}
    </button>
  );
}

async function copy(text: string): Promise<boolean> {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    // A page that came over plain HTTP from another machine has no `navigator.clipboard`.
    const fill = (event: ClipboardEvent): void => {
      event.clipboardData?.setData('text/plain', text);
      event.preventDefault();
    };
    document.addEventListener('copy', fill);
    const isCopied = document.execCommand('copy');
    document.removeEventListener('copy', fill);
    return isCopied;
  }
}

/** Saves the stored bytes under the last part of their key. */
export function DownloadButton({
  name,
  bytes,
}: {
  readonly name: Key;
  readonly bytes: Uint8Array;
}) {
  const download = (): void => {
    const link = document.createElement('a');
    link.href = URL.createObjectURL(
      new Blob([bytes.slice()], { type: 'application/octet-stream' }),
    );
    link.download = name.slice(name.lastIndexOf('/') + 1).replace(/[^\w.-]/g, '_') || 'value';
    document.body.append(link);
    link.click();
    link.remove();
    setTimeout(() => URL.revokeObjectURL(link.href), DOWNLOAD_START_MS);
  };
  return (
    <button type="button" title="Download the raw value" onClick={download}>
      Download
    </button>
  );
}
