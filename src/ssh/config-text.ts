/** Evaluates an OpenSSH configuration for one host, by the rules of ssh_config(5). Pure. */
import { hash } from 'node:crypto';
import { isIP } from 'node:net';

import { matchesSshPattern } from '../input/wildcards.ts';

/** A configuration file. Relative `Include` paths start at `folder`. */
export interface ConfigFile {
  readonly text: string;
  readonly folder: string;
}

/** The host to look up, and the local environment that the configuration can refer to. */
export interface HostQuery {
  /** The host as the user typed it. */
  readonly host: string;
  /** Options specified with the host, by lowercase keyword. They take precedence over the configuration. */
  readonly given: Readonly<Record<string, string>>;
  readonly localUser: string;
  readonly localHost: string;
  readonly uid: number;
  readonly home: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Returns the contents of the files that match an `Include` pattern. */
  readonly include: (pattern: string, folder: string) => readonly string[];
  /** Whether a command of `Match exec` succeeds. */
  readonly succeeds: (command: string) => boolean;
  /** Whether a local interface has an address in this CIDR block, for `Match localnetwork`. */
  readonly isLocalNetwork: (block: string) => boolean;
  /** The installed OpenSSH, such as `OpenSSH_10.0p2`, for `Match version`. */
  readonly version: () => string;
  /** Whether DNS has this name, for `CanonicalDomains`. */
  readonly resolves: (name: string) => boolean;
}

/** Mutually exclusive keywords: the first one that appears wins. */
const PROXY_KEYWORDS = ['proxyjump', 'proxycommand'];
/** Keywords whose values accumulate. */
const LISTS = ['identityfile', 'certificatefile'];

/** The effective values of each keyword for one host. */
export class HostConfig {
  readonly #query: HostQuery;
  readonly #found: Map<string, string[]>;
  #needsFinalPass = false;
  /** The host name after the first pass; null during it. */
  #finalHost: string | null = null;

  /** `files`: the user's, then the system's. */
  constructor(files: readonly ConfigFile[], query: HostQuery) {
    this.#query = query;
    this.#found = new Map(Object.entries(query.given).map(([key, word]) => [key, [word]]));
    for (const file of files) this.#read(file);
    const { host } = this;
    const mode = this.one('canonicalizehostname')?.toLowerCase() ?? 'no';
    const isCanonicalized = ['yes', 'true', 'always'].includes(mode);
    const name = isIP(host) === 0 ? host.toLowerCase() : host;
    this.#finalHost = isCanonicalized ? this.#canonical(name, mode === 'always') : name;
    if (this.#needsFinalPass || isCanonicalized) for (const file of files) this.#read(file);
  }

  /** Returns the values of a lowercase keyword. */
  all(key: string): readonly string[] {
    return this.#found.get(key) ?? [];
  }

  /** The first of {@link all}. */
  one(key: string): string | undefined {
    return this.all(key)[0];
  }

  get host(): string {
    const name = this.one('hostname') ?? '%h';
    return this.#finalHost ?? name.replaceAll(/%[h%]/g, (token) => (token === '%h' ? this.#query.host : '%'));
  }

  get port(): number {
    return Number(this.one('port')) || 22;
  }

  get user(): string {
    const user = this.one('user');
    if (user === undefined) return this.#query.localUser;
    return 'user' in this.#query.given ? user : this.#substitute(user, /%.|\$\{(\w+)\}/g, '');
  }

  /** Expands `~/`, tokens such as `%h`, and `${NAME}`. */
  expand(word: string): string {
    return this.#substitute(word, /^~(?=\/|$)|%.|\$\{(\w+)\}/g, this.user);
  }

  /** Replaces what `pattern` finds; its group is the name of an environment variable. `user` is the value of `%r`. */
  #substitute(word: string, pattern: RegExp, user: string): string {
    const { home, host, localUser, localHost, uid, env } = this.#query;
    const last = this.one('proxyjump')?.split(',').at(-1) ?? 'none';
    const jump = last === 'none' ? '' : last.replace(/^(ssh:\/\/)?(.*@)?/, '').replace(/:\d+$/, '');
    const tokens: Record<string, string> = {
      '%%': '%',
      '%C': hash('sha1', `${localHost}${this.host}${this.port}${user}${jump}`),
      '%d': home,
      '%h': this.host,
      '%i': String(uid),
      '%j': jump,
      '%k': this.one('hostkeyalias') ?? (this.#finalHost === null ? this.host : host),
      '%L': localHost.split('.')[0] ?? '',
      '%l': localHost,
      '%n': host,
      '%p': String(this.port),
      '%r': user,
      '%u': localUser,
      '~': home,
    };
    return word.replaceAll(
      pattern,
      (token, name: unknown) => (typeof name === 'string' ? env[name] : tokens[token]) ?? token,
    );
  }

  /** The name with the first of `CanonicalDomains` under which it resolves. */
  #canonical(name: string, evenByProxy: boolean): string {
    const isDirect = PROXY_KEYWORDS.every((key) => (this.one(key) ?? 'none').toLowerCase() === 'none');
    const isShort = name.split('.').length - 1 <= Number(this.one('canonicalizemaxdots') ?? 1);
    if (isIP(name) !== 0 || !isShort || !(isDirect || evenByProxy)) return name;
    const names = this.all('canonicaldomains').map((domain) => `${name}.${domain.toLowerCase()}`);
    return names.find((one) => this.#query.resolves(`${one}.`)) ?? name;
  }

  /** Reads one file. A `Host` or `Match` block ends with its file, and does not affect the including file. */
  #read({ text, folder }: ConfigFile): void {
    let applies = true;
    for (const line of text.split('\n')) {
      const [, keyword = '', rest = ''] = /^(\w+)[\s=]+(.*)$/.exec(line.trim()) ?? [];
      const key = keyword.toLowerCase();
      if (key === 'host')
        applies = matchesPatterns(wordsOf(rest), this.#finalHost ?? this.#query.host, matchesSshPattern);
      else if (key === 'match') applies = this.#matches(wordsOf(rest));
      else if (applies && key === 'include') for (const word of wordsOf(rest)) this.#include(word, folder);
      else if (applies) this.#setValue(key, key === 'proxycommand' ? [rest] : wordsOf(rest));
    }
  }

  #include(word: string, folder: string): void {
    for (const text of this.#query.include(this.expand(word), folder)) this.#read({ text, folder });
  }

  #setValue(key: string, words: string[]): void {
    if (LISTS.includes(key)) this.#found.set(key, [...new Set([...this.all(key), ...words])]);
    else if (!(PROXY_KEYWORDS.includes(key) ? PROXY_KEYWORDS : [key]).some((one) => this.#found.has(one)))
      this.#found.set(key, words);
  }

  /** A block with a criterion that is not known here never applies, negated or not. */
  #matches(words: string[]): boolean {
    let result = true;
    for (let word = words.shift(); word !== undefined; word = words.shift()) {
      const [, negation, name = '', attached] = /^(!?)([^=]*)(?:=(.*))?$/.exec(word) ?? [];
      const criterion = name.toLowerCase();
      const argument = ['all', 'final', 'canonical'].includes(criterion) ? '' : (attached ?? words.shift() ?? '');
      // Requests the second pass even where an earlier criterion has failed.
      this.#needsFinalPass ||= criterion === 'final' && negation === '';
      result &&= this.#evaluate(criterion, argument) === (negation === '');
    }
    return result;
  }

  /** Null for an unknown criterion. */
  #evaluate(criterion: string, word: string): boolean | null {
    const { host, localUser, succeeds, isLocalNetwork, version } = this.#query;
    const user = this.one('user') ?? localUser;
    const list = word.split(',');
    const is = (value: string): boolean =>
      value === '' ? word === '' : matchesPatterns(list, value, matchesSshPattern);
    const criteria: Readonly<Record<string, () => boolean>> = {
      all: () => true,
      final: () => this.#finalHost !== null,
      canonical: () => this.#finalHost !== null,
      exec: () => succeeds(this.#substitute(word, /%./g, user)),
      host: () => matchesPatterns(list, this.host),
      originalhost: () => matchesPatterns(list, host),
      user: () => is(user),
      localuser: () => is(localUser),
      localnetwork: () => list.some(isLocalNetwork),
      tagged: () => is(this.one('tag') ?? ''),
      version: () => is(version()),
      // As for `ssh HOST`.
      command: () => is(''),
      sessiontype: () => is(this.one('sessiontype')?.replace('default', 'shell') ?? 'shell'),
    };
    return Object.hasOwn(criteria, criterion) ? (criteria[criterion]?.() ?? null) : null;
  }
}

/** Splits a line into unquoted arguments, up to any comment. */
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

/** Whether the name matches at least one pattern and no negated (`!`) pattern. */
export function matchesPatterns(patterns: readonly string[], name: string, isNamed = matchesPattern): boolean {
  const matching = patterns.filter((pattern) => isNamed(pattern.replace(/^!/, ''), name));
  return matching.length > 0 && !matching.some((pattern) => pattern.startsWith('!'));
}

/** Matches a pattern with `*` and `?`, ignoring case. */
export function matchesPattern(pattern: string, name: string): boolean {
  return matchesSshPattern(pattern.toLowerCase(), name.toLowerCase());
}
