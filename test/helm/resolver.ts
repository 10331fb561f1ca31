/** Loaded before a program, it resolves the names of the pods. */
import dns from 'node:dns';
import { syncBuiltinESMExports } from 'node:module';
import { addressOf, DOMAIN } from './names.js';

const POD = new RegExp(`^db-kvorum-(\\d)\\.${DOMAIN}$`);

for (const api of [dns, dns.promises]) {
  const { lookup } = api;
  Object.assign(api, {
    lookup: (name: string, ...rest: unknown[]) =>
      Reflect.apply(lookup, api, [name.replace(POD, (_, n) => addressOf(n)), ...rest]),
  });
}
syncBuiltinESMExports();
