import { type Server, startServer } from 'kvorum';
import { greet } from './greet.cjs';

startServer({ flags: { 'quota-memory-bytes': '1Gi' } }).then((etcd: Server) => greet(etcd.url));
