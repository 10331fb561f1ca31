/** For `kvorum status`. The disk of the machine that runs the tests is not their subject. */
export const IGNORE_DISK = '--ignore=disk_slow,disk_low,disk_hangs';
