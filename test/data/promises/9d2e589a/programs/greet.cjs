// Stores a greeting with the client `etcd3`, and prints what it reads back.
const { Etcd3 } = require('etcd3');

exports.greet = async (url) => {
  const client = new Etcd3({ hosts: url });
  await client.put('greeting').value('hello');
  console.log(await client.get('greeting').string());
  client.close();
};

const free = { kind: 'tcp', text: 'http://127.0.0.1:0', secure: false, address: '127.0.0.1', port: 0 };
exports.FREE_PORTS = { listenClientUrls: [free], listenPeerUrls: [free] };
