/** Describes Compose's errors without the values that they quote. Pure. */
import { type Statement, statementsOf, templateIn } from './statements.ts';
import { type Values, VARIABLE_NAME } from './store.ts';

interface Cause {
  readonly reported: RegExp;
  readonly text: string;
  readonly isIn: (statement: Statement) => boolean;
}

const templateOf = ({ written }: Statement): string => templateIn(written ?? '').replaceAll('$$', '');

const CAUSES: readonly Cause[] = [
  {
    reported: /unterminated quoted value/,
    text: 'a quote is not closed',
    isIn: ({ written }) => /^["']/.test(written ?? '') && !/^(["']).*(?<!\\)\1$/s.test(written ?? ''),
  },
  {
    reported: /in variable name|key cannot contain|contains whitespaces|no variable name/,
    text: 'expected NAME=VALUE. Put a value with several lines in quotes',
    isIn: ({ name }) => !VARIABLE_NAME.test(name),
  },
  {
    reported: /Invalid template/i,
    text: 'a reference to a variable is invalid. Put a value with $ in single quotes',
    isIn: (statement) => /\$\{(?![a-z_]\w*(:?[-+?][^}]*)?\})/i.test(templateOf(statement)),
  },
  {
    reported: /failed to (read|load).*required variable/,
    text: 'it requires a variable that is not set',
    isIn: (statement) => /\$\{\w+:?\?/.test(templateOf(statement)),
  },
];

/** Null unless Compose has rejected an env file. `text` is that file's, if it is known. */
export function describeEnvError(stderr: string, file: string, text: string): string | null {
  const cause = CAUSES.find(({ reported }) => reported.test(stderr));
  if (cause === undefined) return null;
  if (text.includes('\0')) return `Failed to read ${file}: it is not UTF-8, but probably UTF-16. Save it as UTF-8`;

  // Compose reports no line for a template, and the file's last line for a quote.
  const statement = statementsOf({ text }).find(cause.isIn);
  const line = statement ? text.slice(0, statement.start).split('\n').length : /\bline (\d{1,9}):/.exec(stderr)?.[1];
  return `Failed to read ${file}${line === undefined ? '' : `, line ${line}`}: ${cause.text}`;
}

/** A shorter value is no secret, and is likely to be a word of the message. */
const HIDDEN_LENGTH_MIN = 6;

/** Replaces the values in a message with their variables. */
export function withoutValues(message: string, values: Values): string {
  const hidden = [...values].filter(([, value]) => value.length >= HIDDEN_LENGTH_MIN);
  return hidden
    .toSorted(([, a], [, b]) => b.length - a.length)
    .reduce((text, [name, value]) => text.split(value).join(`\${${name}}`), message);
}
