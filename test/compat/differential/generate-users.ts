import { type Draw, drawKey, drawRange } from './draw.js';
import {
  drawDeleteRequest,
  drawLease,
  drawLeaseGrant,
  drawPutRequest,
  drawRangeRequest,
} from './generate-kv.js';
import { drawTxnRequest } from './generate-txn.js';
import type { Step } from './program.js';
import type { Plain } from './schema.js';

/** `nobody` shows no token, `bad` one that nobody has given. */
export const CALLERS = ['root', 'u1', 'u2', 'u3', 'nobody', 'bad'] as const;
const NAMES = ['root', 'u1', 'u2', 'u3', 'u4', ''] as const;
const ROLES = ['root', 'r1', 'r2', 'r3', ''] as const;
const RANGE_ENDS = ['', 'b', 'c', 'z', 'a', '\0'] as const;

/** Users with rights to some keys, and authentication enabled: how programs of this theme begin. */
export function usersPrelude(draw: Draw): Step[] {
  const users = ['u1', 'u2', 'u3'] as const;
  const roles = ['r1', 'r2'] as const;
  return [
    ...['root', ...users].map((name) => call('UserAdd', { name, password: 'p' })),
    ...roles.map((name) => call('RoleAdd', { name })),
    call('UserGrantRole', { user: 'root', role: 'root' }),
    call('UserGrantRole', { user: 'u1', role: 'r1' }),
    call('UserGrantRole', { user: 'u2', role: 'r2' }),
    call('UserGrantRole', { user: 'u2', role: 'r1' }),
    ...draw.list(2 + draw.below(6), () =>
      call('RoleGrantPermission', {
        name: draw.pick(roles),
        perm: { permType: draw.below(3), key: drawKey(draw), range_end: draw.pick(RANGE_ENDS) },
      }),
    ),
    ...draw.list(draw.below(5), () => call('Put', { key: drawKey(draw), value: 'old' })),
    call('AuthEnable', {}),
    ...['root', ...users].map((name): Step => ({ do: 'logIn', name, password: 'p' })),
  ];
}

/** Somebody asks for something that he may or may not do. */
export function drawUsersStep(draw: Draw): Step[] {
  const as = draw.weighted({ root: 20, u1: 30, u2: 30, u3: 8, nobody: 6, bad: 3 });
  const asCaller = (step: Step): Step => ({ ...step, as });
  switch (draw.weighted({ keys: 60, leases: 15, users: 30, others: 12, logIn: 8, toggle: 2 })) {
    case 'keys':
      return [asCaller(drawKeyStep(draw))];
    case 'leases':
      return [asCaller(drawLeaseStep(draw))];
    case 'users':
      return [{ ...drawManagementStep(draw), as: draw.chance(70) ? 'root' : as }];
    case 'others':
      return [asCaller(drawOtherStep(draw))];
    case 'logIn':
      return [drawLogIn(draw)];
    default:
      // What root does not disable stays enabled; who was known has to log in again.
      return [
        asCaller(call('AuthDisable', {})),
        asCaller(call('Put', { key: 'a' })),
        call('AuthEnable', {}),
        asCaller(call('Range', { key: 'a' })),
        ...['root', 'u1', 'u2'].map((name): Step => ({ do: 'logIn', name, password: 'p' })),
      ];
  }
}

/** Mostly right; wrong ones are few, since who guesses has to wait. */
function drawLogIn(draw: Draw): Step {
  const name = draw.pick(['u1', 'u2', 'u3', 'u4', 'root']);
  return { do: 'logIn', name, password: draw.chance(90) ? 'p' : draw.pick(['new', '']) };
}

function drawKeyStep(draw: Draw): Step {
  switch (draw.weighted({ range: 10, put: 10, remove: 5, txn: 12, stream: 3, watch: 6 })) {
    case 'range':
      return call('Range', drawRangeRequest(draw));
    case 'put':
      return call('Put', drawPutRequest(draw));
    case 'remove':
      return call('DeleteRange', drawDeleteRequest(draw));
    case 'txn':
      return call('Txn', drawTxnRequest(draw));
    case 'stream':
      return { do: 'rangeStream', request: drawRange(draw) };
    default:
      return { do: 'beginWatch', request: drawRange(draw) };
  }
}

function drawLeaseStep(draw: Draw): Step {
  const ID = drawLease(draw);
  switch (draw.weighted({ grant: 6, revoke: 4, look: 4, list: 2, keepAlive: 4 })) {
    case 'grant':
      return call('LeaseGrant', drawLeaseGrant(draw));
    case 'revoke':
      return call('LeaseRevoke', { ID });
    case 'look':
      return call('LeaseTimeToLive', { ID, keys: draw.chance(60) });
    case 'list':
      return call('LeaseLeases', {});
    default:
      return { do: 'keepAlive', ids: [ID] };
  }
}

/** Root keeps his name and his password: the next program needs him. */
function drawManagementStep(draw: Draw): Step {
  const name = draw.pick(NAMES);
  const user = name === 'root' ? 'u4' : name;
  const role = draw.pick(ROLES);
  const range = { key: drawKey(draw), range_end: draw.pick(RANGE_ENDS) };
  const requests: Readonly<Record<string, Plain>> = {
    UserAdd: { name: user, password: 'p', ...(draw.chance(20) ? { options: NO_PASSWORD } : {}) },
    UserGet: { name },
    UserList: {},
    UserDelete: { name },
    UserChangePassword: { name: user, password: draw.chance(80) ? 'p' : 'new' },
    UserGrantRole: { user: name, role },
    UserRevokeRole: { name, role },
    RoleAdd: { name: role },
    RoleGet: { role },
    RoleList: {},
    RoleDelete: { role },
    RoleGrantPermission: { name: role, perm: { permType: draw.below(3), ...range } },
    RoleRevokePermission: { role, ...range },
    AuthStatus: {},
    AuthEnable: {},
  };
  const method = draw.weighted({
    UserAdd: 5,
    UserGet: 6,
    UserList: 2,
    UserDelete: 2,
    UserChangePassword: 2,
    UserGrantRole: 10,
    UserRevokeRole: 5,
    RoleAdd: 5,
    RoleGet: 6,
    RoleList: 2,
    RoleDelete: 2,
    RoleGrantPermission: 14,
    RoleRevokePermission: 6,
    AuthStatus: 3,
    AuthEnable: 1,
  });
  return call(method, requests[method] ?? {});
}

const NO_PASSWORD: Plain = { no_password: true };

function drawOtherStep(draw: Draw): Step {
  const calls = [
    call('MemberList', { linearizable: draw.chance(50) }),
    call('MemberRemove', { ID: 99 }),
    call('MemberUpdate', { ID: 99, peerURLs: ['http://127.0.0.1:1'] }),
    call('MemberPromote', { ID: 99 }),
    call('Alarm', {}),
    call('Alarm', { action: 2, alarm: 1 }),
    call('Status', {}),
    call('Defragment', {}),
    call('HashKV', {}),
    call('MoveLeader', { targetID: 99 }),
    call('Downgrade', { version: 'x' }),
    call('Compact', { revision: { $retained: -3 } }),
  ] as const;
  return draw.pick(calls);
}

function call(method: string, request: Plain): Step {
  return { do: 'call', method, request };
}
