/** Finds the values of an env file that Compose accepts, but changes. Pure. */
import { type EnvText, type Statement, statementsOf, templateIn } from './statements.ts';

export interface Reading {
  /** The variables that Compose has reported as not set. */
  readonly unset: readonly string[];
  /** Whether one of Compose's values has U+FFFD, which replaces a byte that is not UTF-8. */
  readonly hasInvalidText: boolean;
  /** Whether the variable reaches the project. By default, all do. */
  readonly isUsed?: ((name: string) => boolean) | undefined;
}

/** The references without a default. */
const requiredIn = ({ written }: Statement): string[] =>
  [...templateIn(written ?? '').matchAll(/\$\$|\$(\w+)|\$\{(\w+)\}/g)].flatMap(
    ([, bare, braced]) => bare ?? braced ?? [],
  );

/** A sentence for each such value. What follows a `$` may be the rest of a password, so it is not repeated. */
export function misreadings(title: string, file: EnvText, { unset, hasInvalidText, isUsed }: Reading): string[] {
  // Compose would read all of it as one comment, or as one value.
  if (/\r./.test(file.text) && !file.text.trimEnd().includes('\n'))
    return [`${title} ends its lines with CR alone. Save it with LF or CRLF.`];

  const statements = statementsOf(file);
  const used = new Set(statements.map(({ name }) => name).filter(isUsed ?? Boolean));
  for (const { name, references } of statements.toReversed())
    if (used.has(name)) for (const reference of references) used.add(reference);

  const causeOf = (statement: Statement): string | null => {
    if (hasInvalidText && statement.written?.includes('\ufffd')) return 'is not valid UTF-8. Save the file as UTF-8.';
    if (file.isRaw || !requiredIn(statement).some((name) => unset.includes(name))) return null;
    return 'has a $ that Compose reads as a variable that is not set. Put the value in single quotes, or set that variable.';
  };
  return statements.flatMap((statement) => {
    const cause = used.has(statement.name) ? causeOf(statement) : null;
    if (cause === null) return [];

    const line = file.text.slice(0, statement.start).split('\n').length;
    return `${title}, line ${line}: the value of ${statement.name} ${cause}`;
  });
}
