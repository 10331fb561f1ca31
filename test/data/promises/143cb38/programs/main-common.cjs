const { startServer } = require('kvorum');
const { greet } = require('./greet.cjs');

startServer().then((etcd) => greet(etcd.url));
