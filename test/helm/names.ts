export const DOMAIN = 'db-kvorum-members.default.svc.cluster.local';

export const addressOf = (ordinal: number | string): string => `127.0.0.${11 + Number(ordinal)}`;
