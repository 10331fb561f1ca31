import { useState } from 'preact/hooks';
import { Answered, useAnswer } from '../answers.js';
import { countText } from '../figures.js';
import { call } from '../gateway.js';
import { keyText } from '../keys.js';
import { Pages } from '../pages.js';
import { linkTo } from '../route.js';
import { Wrapped } from '../wrapped.js';

/** Each lease is asked for by itself. */
const PAGE_SIZE = 50;
/** A lease may hold very many keys. */
const MAX_KEYS = 20;

interface Lease {
  readonly ID: string;
  readonly TTL?: string;
  readonly grantedTTL?: string;
  readonly keys?: readonly string[];
}

export function LeasesView() {
  const [start, setStart] = useState(0);
  const ids = useAnswer('leases', async (signal) => {
    const { leases = [] } = await call<{ leases?: { ID: string }[] }>('lease/leases', {}, signal);
    return leases.map(({ ID }) => ID);
  });
  return (
    <>
      <h1>Leases</h1>
      <p class="soft">When a lease expires or is revoked, its attached keys are deleted.</p>
      <Answered asked={ids}>
        {(all) =>
          all.length === 0 ? (
            <p>No leases.</p>
          ) : (
            <>
              <Leases ids={all.slice(start, start + PAGE_SIZE)} />
              <Pages start={start} size={PAGE_SIZE} count={all.length} go={setStart} />
            </>
          )
        }
      </Answered>
    </>
  );
}

function Leases({ ids }: { readonly ids: readonly string[] }) {
  const asked = useAnswer(ids.join(), (signal) =>
    Promise.all(ids.map((ID) => call<Lease>('lease/timetolive', { ID, keys: true }, signal))),
  );
  return (
    <Answered asked={asked}>
      {(leases) => (
        <div class="panel scrolls">
          <table class="cards">
            <thead>
              <tr>
                <th>Lease ID</th>
                <th class="number">Remaining TTL</th>
                <th class="number">Granted TTL</th>
                <th>Attached keys</th>
              </tr>
            </thead>
            <tbody>
              {leases.map((lease) => (
                <tr key={lease.ID}>
                  <td data-title="Lease ID">
                    <span class="code id">{BigInt(lease.ID).toString(16)}</span>
                  </td>
                  <td class="number" data-title="Remaining TTL">
                    {lease.TTL === '-1' ? 'expired' : `${lease.TTL ?? 0} s`}
                  </td>
                  <td class="number" data-title="Granted TTL">
                    {lease.grantedTTL ?? 0} s
                  </td>
                  <td data-title="Keys">
                    <Keys keys={lease.keys ?? []} />
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </Answered>
  );
}

function Keys({ keys }: { readonly keys: readonly string[] }) {
  return (
    <ul class="plain">
      {keys.slice(0, MAX_KEYS).map((key) => (
        <li key={key}>
          <a class="code" href={linkTo('key', atob(key))}>
            <Wrapped text={keyText(atob(key))} />
          </a>
        </li>
      ))}
      {keys.length > MAX_KEYS && <li>and {countText(keys.length - MAX_KEYS)} more</li>}
    </ul>
  );
}
