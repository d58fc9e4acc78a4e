/**
 * Writes down what an operator sees in a story, and what each step changes. The ledger's rules decide whether data is
 * safe. A stored transcript also pins the prompts, the progress notes, the advice and the records.
 */
import { Workspace } from '../../../src/workspace/workspace.ts';
import { processes } from '../runtime/clock.ts';
import { snapshotOf } from './snapshot.ts';

const SHOWN_TASKS = /backup|restore|volume|move|verify|prune/;
const { prompt, during } = Workspace.prototype;

/** `--yes` and `--progress=none` keep prompts and progress notes out of the output. */
const show = (line) => processes.getStore()?.shown?.add(line);

Workspace.prototype.prompt = function (question) {
  show(`? ${question.message.replaceAll('\n', '\n    ')}`);
  return prompt.call(this, question);
};

Workspace.prototype.during = function (code, title, total, act) {
  return during.call(this, code, title, total, (report) =>
    act((progress) => {
      if (progress.note && SHOWN_TASKS.test(code))
        show(`~ ${progress.note.replace(/[1-9][\d.]*k?B (added|read)/, '<size> $1')}`);
      report(progress);
    }),
  );
};

/** Replaces what depends on random keys or on the number of requests. Equal moments get equal numbers. */
function withPlaceholders(text) {
  const numbers = { backup: new Map(), time: new Map() };
  const numbered = (kind, key) => {
    if (!numbers[kind].has(key)) numbers[kind].set(key, numbers[kind].size + 1);
    return `<${kind} ${numbers[kind].get(key)}>`;
  };
  const stampOf = (stamp) => Date.parse(stamp.replace(/T(\d\d)-(\d\d)-(\d\d)-/, 'T$1:$2:$3.'));

  return text
    .replaceAll(/\b20\d{6}-\d{6}\b/g, (id) => numbered('backup', id))
    .replaceAll(/20\d\d-\d\d-\d\dT\d\d[:-]\d\d[:-]\d\d[.-]\d{3}Z|\b1[89]\d{11}\b/g, (time) =>
      numbered('time', Number(time) || stampOf(time)),
    )
    .replaceAll(/\b[0-9a-f]{48}\b/g, '<digest>')
    .replaceAll(/20\d\d-\d\d-\d\d[T ][\d:-]+Z?/g, '<time>')
    .replaceAll(/\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b|(?<=\/data\/)\w\w\/\w{64}/g, '<id>')
    .replaceAll(/(?<![\w<])(?=[a-f]*\d)[0-9a-f]{8,}\b/g, '<id>')
    .replaceAll(/age1\w+|belt1_[\w-]+|AAAAC3[^'\n]+/g, '<key>')
    .replaceAll(/\b\d+(?:[smh]| days) (ago|old)\b/g, '<age> $1')
    .replaceAll(/\b\d+(\.\d+)?kB\b|(?<=[bB]ytes"?[:=] ?)[1-9]\d{2,}/g, '<size>')
    .replaceAll(/(?<=restoring this cluster from )\S+/g, '<host>')
    .replaceAll(/(?<=instead of )\d{4,}/g, '<size>')
    .replaceAll(/(?<=\S) {2,}/g, '  ')
    .replaceAll(/ +$/gm, '');
}

function* fieldsOf(value, path = '') {
  if (value === null || value === undefined || value === false) return;
  if (typeof value !== 'object') return yield [path, String(value)];
  for (const [key, inner] of Object.entries(value)) yield* fieldsOf(inner, path === '' ? key : `${path}.${key}`);
}

/** A change with many fields gets one line for each, so that a diff shows the field that differs. */
function wrapped(head, fields) {
  const line = `${head} ${fields.join(' ')}`;
  return line.length <= 116 ? line : [head, ...fields].join('\n        ');
}

function changesBetween(before, after) {
  const lines = [...before.keys()].filter((name) => !after.has(name)).map((name) => `- ${name}`);
  for (const [name, fields] of after) {
    const old = before.get(name) ?? new Map();
    const set = [...fields].filter(([key, value]) => old.get(key) !== value).map(([key, value]) => `${key}=${value}`);
    const unset = [...old.keys()].filter((key) => !fields.has(key)).map((key) => `!${key}`);
    if (!before.has(name)) lines.push(wrapped(`+ ${name}`, set));
    else if (set.length + unset.length > 0) lines.push(wrapped(`* ${name}`, [...set, ...unset]));
  }
  return lines.toSorted((a, b) => (a.slice(2) < b.slice(2) ? -1 : 1));
}

function describeEntry({ belt, by, exit, stdout, output, shown = [], do: event, ...details }) {
  const subject = details.node ?? details.service ?? details.call ?? details.matching ?? '';
  if (belt === undefined) return event === 'wait' ? [] : `# ${event} ${subject}`;

  const isJson = belt.includes('--json') && stdout !== '';
  const printed = isJson ? `${JSON.stringify(JSON.parse(stdout))}\n${output.slice(stdout.length)}` : output;
  const lines = [...printed.split('\n').filter(Boolean), ...shown];
  return [`$ ${by ? `${by}: ` : ''}belt ${belt}  # exit ${exit}`, ...lines.map((line) => `  ${line}`)];
}

export class Transcript {
  #lines = [];
  #state = new Map();
  #entries = 0;

  /** Call this after each step of a history. A step that only prepares the story is left out. */
  add({ world, trace }, { isSetup = false }) {
    const state = new Map(snapshotOf(world).map(([name, value]) => [name, new Map(fieldsOf(value))]));
    if (!isSetup)
      this.#lines.push(
        ...trace.slice(this.#entries).flatMap(describeEntry),
        ...changesBetween(this.#state, state).map((line) => `    ${line}`),
      );
    this.#state = state;
    this.#entries = trace.length;
  }

  toString() {
    return withPlaceholders(`${this.#lines.join('\n')}\n`);
  }
}
