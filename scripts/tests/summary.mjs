// The end of a run. It repeats the failures, because CI shows only the last lines of the output.
const MAX_LINES = 150;
const MAX_LINES_EACH = 30;
const MAX_LINE_LENGTH = 1000;

export function printSummary(results, leftOut) {
  const [passed, failed, skipped] = ['passed', 'failed', 'skipped'].map((wanted) =>
    results.filter(({ outcome }) => outcome === wanted),
  );
  if (skipped.length > 0) console.log('\nSkipped:');
  for (const { file, name, text } of skipped) console.log(`  ${file}: ${name}: ${text}`);
  if (leftOut.length > 0)
    console.log(`\nTouched, but left to .ci/run for lack of time: ${leftOut.join(' ')}`);
  if (failed.length > 0) console.log(`\n${shortened(failed.map(linesOf)).join('\n')}`);
  console.log(`\n${passed.length} passed, ${failed.length} failed, ${skipped.length} skipped`);
}

function linesOf({ file, name, text }) {
  const lines = text.split('\n').filter((line) => !/^\s*$|^\s+at .*\bnode:/.test(line));
  return [`✖ ${file}: ${name}`, ...lines.map((line) => `    ${line.slice(0, MAX_LINE_LENGTH)}`)];
}

/** The more tests have failed, the fewer lines each gets. */
function shortened(failures) {
  const cutTo = (count) => failures.flatMap((lines) => firstAndLast(lines, count));
  let each = MAX_LINES_EACH;
  while (each > 2 && cutTo(each).length > MAX_LINES) each--;
  return cutTo(each).slice(0, MAX_LINES);
}

/** An error begins with what went wrong, and the log that it quotes ends with how far a member came. */
function firstAndLast(lines, count) {
  const last = Math.floor(count / 2) - 1;
  if (lines.length <= count || last < 1) return lines.slice(0, count);
  return [...lines.slice(0, count - last - 1), '    …', ...lines.slice(-last)];
}
