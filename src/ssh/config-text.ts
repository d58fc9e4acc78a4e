/** What the text of an OpenSSH configuration says about one host, by the rules of ssh_config(5). Pure. */

/** Who asks for which host, and what the text may lead to. */
export interface HostQuestion {
  /** As it was typed. */
  readonly host: string;
  /** What was typed beside it, by keyword in lower case; it comes before all that the text says. */
  readonly given: Readonly<Record<string, string>>;
  readonly localUser: string;
  readonly home: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The texts of the files that a word of `Include` names. */
  readonly include: (pattern: string) => readonly string[];
  /** Whether a command of `Match exec` succeeds. */
  readonly succeeds: (command: string) => boolean;
}

/** Of these the first one counts, whichever it is. */
const WAYS = ['proxyjump', 'proxycommand'];

/** The words of each keyword that counts for the host. */
export class HostConfig {
  readonly #asked: HostQuestion;
  readonly #found: Map<string, string[]>;
  #wantsFinal = false;
  #isFinal = false;

  constructor(text: string, asked: HostQuestion) {
    this.#asked = asked;
    this.#found = new Map(Object.entries(asked.given).map(([key, word]) => [key, [word]]));
    this.#read(text);
    this.#isFinal = this.#wantsFinal;
    if (this.#isFinal) this.#read(text);
  }

  /** `key`: in lower case. */
  all(key: string): readonly string[] {
    return this.#found.get(key) ?? [];
  }

  /** The first of {@link all}. */
  one(key: string): string | undefined {
    return this.all(key)[0];
  }

  get host(): string {
    return (this.one('hostname') ?? '%h').replaceAll('%h', this.#asked.host).replaceAll('%%', '%');
  }

  get port(): number {
    return Number(this.one('port')) || 22;
  }

  get user(): string {
    return this.one('user') ?? this.#asked.localUser;
  }

  /** A word with what `~/`, `%h` and its like, and `${NAME}` stand for. */
  expand(word: string): string {
    const { home, host, localUser, env } = this.#asked;
    const tokens: Record<string, string> = {
      '%%': '%',
      '%d': home,
      '%h': this.host,
      '%n': host,
      '%p': String(this.port),
      '%r': this.user,
      '%u': localUser,
      '~': home,
    };
    return word.replaceAll(/^~(?=\/)|%.|\$\{(\w+)\}/g, (token, name?: string) =>
      name === undefined ? (tokens[token] ?? token) : (env[name] ?? token),
    );
  }

  /** A block ends with its file, and what includes it goes on as it was. */
  #read(text: string): void {
    let counts = true;
    for (const line of text.split('\n')) {
      const [, keyword = '', rest = ''] = /^(\w+)[\s=]+(.*)$/.exec(line.trim()) ?? [];
      const key = keyword.toLowerCase();
      if (key === 'host') counts = fitsPatterns(wordsOf(rest), this.#isFinal ? this.host : this.#asked.host);
      else if (key === 'match') counts = this.#matches(wordsOf(rest));
      else if (counts) this.#take(key, key === 'proxycommand' ? [rest] : wordsOf(rest));
    }
  }

  #take(key: string, words: string[]): void {
    if (key === 'include') for (const text of words.flatMap(this.#asked.include)) this.#read(text);
    else if (key === 'identityfile') this.#found.set(key, [...new Set([...this.all(key), ...words])]);
    else if (!(WAYS.includes(key) ? WAYS : [key]).some((one) => this.#found.has(one))) this.#found.set(key, words);
  }

  #matches([first, ...words]: readonly string[]): boolean {
    if (first === undefined) return true;
    const criterion = first.replace(/^!/, '').toLowerCase();
    const isAlone = ['all', 'final', 'canonical'].includes(criterion);
    return (
      this.#holds(criterion, words[0] ?? '') !== first.startsWith('!') && this.#matches(words.slice(isAlone ? 0 : 1))
    );
  }

  #holds(criterion: string, word: string): boolean {
    const { host, localUser, succeeds } = this.#asked;
    this.#wantsFinal ||= criterion === 'final';
    if (criterion === 'final' || criterion === 'canonical') return this.#isFinal;
    if (criterion === 'exec') return succeeds(this.expand(word));
    const name = { host: this.host, originalhost: host, user: this.user, localuser: localUser }[criterion];
    return name === undefined ? criterion === 'all' : fitsPatterns(word.split(','), name);
  }
}

/** The words of a line up to its comment, without their quotes. */
function wordsOf(text: string): string[] {
  const words: string[] = text.match(/(?:"(?:\\.|[^"\\])*"|'[^']*'|\\.|\S)+/g) ?? [];
  const comment = words.findIndex((word) => word.startsWith('#'));
  const unescaped = (part: string): string => part.replaceAll(/\\(["'\\ ])/g, '$1');
  return words
    .slice(0, comment < 0 ? undefined : comment)
    .map((word) =>
      word.replaceAll(/"((?:\\.|[^"\\])*)"|'([^']*)'|\\./g, (all, a?: string, b?: string) => unescaped(a ?? b ?? all)),
    );
}

/** Whether one of the patterns names it, and none of those that begin with `!`. */
export function fitsPatterns(patterns: readonly string[], name: string, isNamed = fitsPattern): boolean {
  const naming = patterns.filter((pattern) => isNamed(pattern.replace(/^!/, ''), name));
  return naming.length > 0 && !naming.some((pattern) => pattern.startsWith('!'));
}

/** A pattern with `*` and `?`, in any case. */
export function fitsPattern(pattern: string, name: string): boolean {
  const source = pattern
    .replaceAll(/[.+^${}()|[\]\\]/g, '\\$&')
    .replaceAll('*', '.*')
    .replaceAll('?', '.');
  return new RegExp(`^${source}$`, 'i').test(name);
}
