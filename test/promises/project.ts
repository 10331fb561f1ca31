/** The commits whose data lies in test/data/promises. */
export const COMMITS = [
  'dd3c1a7',
  '143cb38',
  'ede32c5',
  '85cb015',
  '0a10b94b',
  'cf445dfd',
  'a1384cf1',
  '9c301e89',
  '9d2e589a',
];
