/** A program: writes at the given client URLs until they fail, and prints each acknowledged key. */
async function write(url: string, writer: number): Promise<void> {
  for (let count = 0; ; count++) {
    const key = `key-${writer}-${count}`;
    const body = JSON.stringify({ key: btoa(key), value: btoa(key) });
    const response = await fetch(`${url}/v3/kv/put`, { method: 'POST', body });
    await response.text();
    if (response.ok) console.log(key);
  }
}

await Promise.allSettled(process.argv.slice(2).map(write));
