/** A problem that `belt swarm status` shows, in the form that notifications use. Pure. */

export interface Problem {
  /** Stays the same while the problem lasts, such as `service/shop_db`. */
  readonly id: string;
  readonly message: string;
  /** The command that fixes or investigates the problem. */
  readonly command?: string | undefined;
}

/** Numbers that stand alone, with their unit, such as `3`, `12h` or `2 days`. */
const FIGURES =
  /(?<![\w[:.-])\d[\d.,]*(?:[a-z]+\d*)*%?(?: (?:[kMGT]i?B|bytes|min|h|s|d|(?:second|minute|hour|day)s?)\b)?/g;

/**
 * The problem that a warning describes. Its ID comes from the first clause without figures, because ages, sizes and
 * the cause that follows the clause change while the problem lasts.
 */
export function problemIn(warning: string): Problem {
  const [, machine, quoted] = /^(\S+) reported: "(.*)"$/s.exec(warning) ?? [];
  const text = quoted ?? warning;
  const [clause = ''] = text.split(/[.:;,](?:\s|$)| \(/);
  const words =
    clause
      .replaceAll(FIGURES, '')
      .replaceAll("'", '')
      .toLowerCase()
      .match(/[\w./]+/g) ?? [];
  const [, command] = /\brun:? (belt [^\n]+?)(?:[.,;](?:\s|$)|$)/i.exec(warning) ?? [];
  return {
    id: `${machine === undefined ? 'cluster' : `agent/${machine}`}/${words.join('-').slice(0, 120)}`,
    message: warning,
    // A command in a machine's own words is not trusted.
    command: machine !== undefined ? `belt logs ${machine}` : warning.includes(' reported: "') ? undefined : command,
  };
}
