import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { Answered, useAnswer } from '../answers.js';
import { call, GatewayError, session } from '../gateway.js';
import { type Key, keyText, nameText, prefixEnd } from '../keys.js';
import { Pages } from '../pages.js';
import { linkTo } from '../route.js';
import { Wrapped } from '../wrapped.js';

/** Each user and role is asked for by itself. */
const PAGE_SIZE = 50;

interface Permission {
  readonly permType?: 'READ' | 'WRITE' | 'READWRITE';
  readonly key?: string;
  readonly range_end?: string;
}

interface Names {
  readonly users: readonly string[];
  readonly roles: readonly string[];
  readonly note: string;
}

async function rolesOf(name: string, signal: AbortSignal): Promise<readonly string[]> {
  return (await call<{ roles?: string[] }>('auth/user/get', { name }, signal)).roles ?? [];
}

async function permissionsOf(role: string, signal: AbortSignal): Promise<readonly Permission[]> {
  return (await call<{ perm?: Permission[] }>('auth/role/get', { role }, signal)).perm ?? [];
}

/** Only the role root may list names. Every user may ask for itself and for its own roles. */
async function askForNames(signal: AbortSignal): Promise<Names> {
  try {
    const [{ users = [] }, { roles = [] }, { enabled }] = await Promise.all([
      call<{ users?: string[] }>('auth/user/list', {}, signal),
      call<{ roles?: string[] }>('auth/role/list', {}, signal),
      call<{ enabled?: boolean }>('auth/status', {}, signal),
    ]);
    const state = enabled === true ? 'enabled.' : 'disabled: every client has full access.';
    return { users, roles, note: `Authentication is ${state}` };
  } catch (error) {
    const { user } = session;
    if (!(error instanceof GatewayError && error.isRefused) || user === null) throw error;
    const note = 'Only your own user and roles are shown. Listing all requires the root role.';
    return { users: [user], roles: await rolesOf(user, signal), note };
  }
}

export function UsersView() {
  const asked = useAnswer('names', askForNames);
  return (
    <>
      <h1>Users and roles</h1>
      <Answered asked={asked}>
        {({ users, roles, note }) => (
          <>
            <p class="soft">{note}</p>
            <h2>Users</h2>
            <Table
              titles={['User', 'Roles']}
              names={users}
              ask={rolesOf}
              show={(role) => (
                <span class="code">
                  <Wrapped text={nameText(role)} />
                </span>
              )}
            />
            <h2>Roles</h2>
            <Table
              titles={['Role', 'Permissions']}
              names={roles}
              ask={permissionsOf}
              show={(permission) => <Allowed permission={permission} />}
            />
          </>
        )}
      </Answered>
    </>
  );
}

interface TableProps<Item> {
  readonly titles: readonly [string, string];
  readonly names: readonly string[];
  readonly ask: (name: string, signal: AbortSignal) => Promise<readonly Item[]>;
  readonly show: (item: Item) => ComponentChildren;
}

/** Names, page by page, each with what the server tells about it. */
function Table<Item>({ titles, names, ask, show }: TableProps<Item>) {
  const [start, setStart] = useState(0);
  const page = names.slice(start, start + PAGE_SIZE);
  const asked = useAnswer(JSON.stringify(page), (signal) =>
    Promise.all(page.map(async (name) => ({ name, items: await ask(name, signal).catch(none) }))),
  );
  if (names.length === 0) return <p>None.</p>;
  return (
    <Answered asked={asked}>
      {(rows) => (
        <>
          <div class="panel scrolls">
            <table class="names cards">
              <thead>
                <tr>
                  <th>{titles[0]}</th>
                  <th>{titles[1]}</th>
                </tr>
              </thead>
              <tbody>
                {rows.map(({ name, items }) => (
                  <tr key={name}>
                    <td>
                      <span class="code">
                        <Wrapped text={nameText(name)} />
                      </span>
                    </td>
                    <td data-title={titles[1]}>
                      <ul class="plain">
                        {items.length === 0 && <li class="soft">–</li>}
                        {items.map((item, index) => (
                          <li key={index}>{show(item)}</li>
                        ))}
                      </ul>
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          </div>
          <Pages start={start} size={PAGE_SIZE} count={names.length} go={setStart} />
        </>
      )}
    </Answered>
  );
}

/** A user can have the role root although no such role was added; a name may just have gone. */
function none(error: unknown): [] {
  if (error instanceof GatewayError && error.message.endsWith('name not found')) return [];
  throw error;
}

const VERBS = { READ: 'read', WRITE: 'write', READWRITE: 'read and write' };

function Allowed({ permission }: { readonly permission: Permission }) {
  const verb = VERBS[permission.permType ?? 'READ'];
  const key = atob(permission.key ?? '');
  const end = atob(permission.range_end ?? '');
  const code = (name: Key) => (
    <span class="code">
      <Wrapped text={keyText(name)} />
    </span>
  );
  const link = (view: string) => <a href={linkTo(view, key)}>{code(key)}</a>;
  if (end === '')
    return (
      <>
        {verb} key {link('key')}
      </>
    );
  if (end === '\0' && (key === '' || key === '\0')) return <>{verb} all keys</>;
  if (end === '\0')
    return (
      <>
        {verb} all keys from {code(key)}
      </>
    );
  if (end === prefixEnd(key))
    return (
      <>
        {verb} prefix {link('keys')}
      </>
    );
  return (
    <>
      {verb} range [{code(key)}, {code(end)})
    </>
  );
}
