/**
 * How many entries `action` puts into maps and sets. Unlike the time that it takes, this measure of its work is the
 * same on every machine.
 */
export function countInsertions(action: () => void): number {
  const { set } = Map.prototype;
  const { add } = Set.prototype;
  let insertions = 0;
  Map.prototype.set = function (key, value) {
    insertions++;
    return set.call(this, key, value);
  };
  Set.prototype.add = function (value) {
    insertions++;
    return add.call(this, value);
  };
  try {
    action();
  } finally {
    Map.prototype.set = set;
    Set.prototype.add = add;
  }
  return insertions;
}
