export { Access, hostOf } from './access.js';
export { sendText } from './answers.js';
export { GATEWAY_PREFIX, Gateway } from './gateway/gateway.js';
export { MemberHttp, type MemberHttpOptions } from './handler.js';
export { BlankPeerHandler, createPeerHandler } from './peer-handler.js';
export { Profiles } from './profiles.js';
export { ignoreBody } from './request-body.js';
export { answerOnFullDisk, answerWhileStarting, isProbe } from './starting.js';
