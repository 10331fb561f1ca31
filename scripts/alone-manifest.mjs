/** The package.json of `kvorum-alone`, made from that of `kvorum`. Nothing else differs. */
export function aloneManifest(whole) {
  return { ...whole, name: 'kvorum-alone', bin: { kvorum: whole.bin.kvorum } };
}
