// What only Jest does to a package.
const { startServer } = require('kvorum');

test('fake timers, mocks and a new registry of modules do not reach the server', async () => {
  jest.useFakeTimers();
  jest.resetModules();
  jest.doMock('node:fs/promises', () => ({}));
  const mkdir = jest.spyOn(require('node:fs').promises, 'mkdir').mockResolvedValue();
  const etcd = await require('kvorum').startServer({ log: 'warn' });
  await etcd.reset();
  await etcd.stop();
  expect(jest.getTimerCount()).toBe(0);
  expect(mkdir).not.toHaveBeenCalled();
  mkdir.mockRestore();
});

test('Jest recognises errors', async () => {
  await expect(startServer({ datadir: 'data' })).rejects.toThrow('no option "datadir"');
});
