import { type Server, startServer } from 'kvorum';
import { greet } from './greet.cjs';

const etcd: Server = await startServer();
await greet(etcd.url);
await etcd.stop();
