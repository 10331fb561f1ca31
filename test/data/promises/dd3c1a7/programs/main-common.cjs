const { FREE_PORTS, greet } = require('./greet.cjs');

(async () => {
  // Where Node.js cannot require an ES module, the package has to be imported.
  const { defaultConfig, startServer } = process.features.require_module ? require('kvorum') : await import('kvorum');
  const server = await startServer(defaultConfig({ ...FREE_PORTS, dataDir: 'common.etcd' }), {});
  await greet(server.clientUrls[0]);
  await server.stop();
})();
