import assert from 'node:assert/strict';
import { test } from 'node:test';
import { toRpcError } from '../../src/api/rpc.js';
import { GrpcCode } from '../../src/base/errors.js';
import { StoreClosedError, StoreReloadingError } from '../../src/mvcc/index.js';
import { BackendClosedError, BackendReplacedError } from '../../src/storage/backend/index.js';

test('a read that meets a stop or a snapshot is unavailable, so that its client repeats it', () => {
  const errors = [
    new StoreClosedError(),
    new StoreReloadingError(),
    new BackendClosedError('closed'),
    new BackendReplacedError('replaced'),
  ];
  for (const error of errors)
    assert.equal(toRpcError(error).code, GrpcCode.unavailable, error.name);
  assert.equal(toRpcError(new Error('a bug')).code, GrpcCode.unknown);
});
