/** The reader for every YAML file. It enforces the limits and resolves aliases and merge keys. */
import {
  Composer,
  CST,
  type Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  type Node,
  Pair,
  Parser,
  Scalar,
  YAMLMap,
  YAMLSeq,
} from 'yaml';

import { indentContinuations } from './yaml-continuations.ts';
import { exceeds, type Limit, LIMITS } from './limits.ts';

/** The message never quotes a value, because the value may be a secret. */
export interface YamlProblem {
  readonly offset: number;
  readonly message: string;
}

export interface YamlFile {
  /** The document as written. Null when there are problems. */
  readonly document: Document.Parsed | null;
  /** The contents without aliases or merge keys; every key is a string, as typed. Nodes may be shared. */
  readonly root: Node | null;
  readonly problems: readonly YamlProblem[];
  /** Findings that do not prevent reading, such as an unknown tag. */
  readonly warnings: readonly YamlProblem[];
  position(offset: number): { readonly line: number; readonly col: number };
}

class LimitExceeded extends Error {
  readonly offset: number;

  constructor(limit: Limit, offset: number) {
    super(exceeds(limit));
    this.offset = offset;
  }
}

function enforce(limit: Limit, count: number, offset: number): void {
  if (count > LIMITS[limit].max) throw new LimitExceeded(limit, offset);
}

/**
 * Never throws for bad input. In the dialect `failsafe`, every scalar is a string. In `ansible`, the last of two equal keys
 * wins, and the lines of a bracketed or quoted value need no indentation.
 */
export function readYaml(text: string, dialect: 'core' | 'failsafe' | 'ansible' = 'core'): YamlFile {
  const isAnsible = dialect === 'ansible';
  return readText(text, { schema: isAnsible ? 'core' : dialect, allowsDuplicates: isAnsible, reindents: isAnsible });
}

interface ReadOptions {
  readonly schema: 'core' | 'failsafe';
  readonly allowsDuplicates: boolean;
  readonly reindents: boolean;
}

function readText(text: string, { schema, allowsDuplicates, reindents }: ReadOptions): YamlFile {
  const lines = new LineCounter();
  lines.addNewLine(0);
  const position = (offset: number) => lines.linePos(offset);
  const invalid = (problems: YamlProblem[]): YamlFile => ({
    document: null,
    root: null,
    problems,
    warnings: [],
    position,
  });
  try {
    checkSize(text);
    // The parser's own check for duplicate keys takes quadratic time.
    const composer = new Composer({ schema, uniqueKeys: false, merge: false });
    const [document, second] = composer.compose(tokensOf(text, lines), true, text.length);
    if (document === undefined) return invalid([]);
    if (document.errors.length > 0 && reindents)
      return readText(indentContinuations(text), { schema, allowsDuplicates, reindents: false });
    if (document.errors.length > 0) return invalid(syntaxProblems(text, document));
    if (second !== undefined) return invalid([{ offset: second.range[0], message: 'must contain one YAML document' }]);
    const resolver = new Resolver({ allowsDuplicates });
    const root = document.contents === null ? null : resolver.resolve(document.contents, '').node;
    if (resolver.problems.length > 0) return invalid(resolver.problems);
    return { document, root, problems: [], warnings: document.warnings.map(problemOf), position };
  } catch (error) {
    if (!(error instanceof LimitExceeded)) throw error;
    const before = text.slice(0, error.offset).split('\n');
    const place = { line: before.length, col: (before.at(-1)?.length ?? 0) + 1 };
    return { ...invalid([{ offset: error.offset, message: error.message }]), position: () => place };
  }
}

/** Punctuation that adds an entry to a collection, even an empty one. */
const SEPARATORS: ReadonlySet<unknown> = new Set(['comma', 'seq-item-ind', 'map-value-ind', 'explicit-key-ind']);

const NODES: ReadonlySet<unknown> = new Set([
  ...['scalar', 'single-quoted-scalar', 'double-quoted-scalar'],
  ...['alias', 'anchor', 'tag', 'flow-seq-start', 'flow-map-start'],
]);

/** Counts without building a tree, which takes about a kilobyte for each value. */
function checkSize(text: string): void {
  enforce('fileBytes', text.length, 0);
  enforce('lines', text.split('\n', LIMITS.lines.max + 2).length - 1, 0);
  let [offset, aliases, nodes, separators] = [0, 0, 0, 0];
  for (const lexeme of new Lexer().lex(text)) {
    const type = CST.tokenType(lexeme);
    if (type === 'alias') enforce('aliases', ++aliases, offset);
    if (NODES.has(type)) enforce('values', ++nodes, offset);
    if (SEPARATORS.has(type)) enforce('values', ++separators, offset);
    // The lexer's own markers are not part of the text.
    if (text.startsWith(lexeme, offset)) offset += lexeme.length;
  }
}

/** Parses token by token, so that deep nesting is refused before it can overflow the stack. */
function* tokensOf(text: string, lines: LineCounter): Generator<CST.Token> {
  const parser = new Parser(lines.addNewLine);
  for (const lexeme of new Lexer().lex(text)) {
    yield* parser.next(lexeme);
    // The stack also holds the document and the current scalar.
    enforce('nesting', parser.stack.length - 2, parser.offset);
  }
  yield* parser.end();
}

const SYNTAX: Readonly<Record<string, string>> = {
  BAD_ALIAS: 'invalid YAML: unknown alias. Quote a value that starts with *',
  BAD_INDENT: 'invalid YAML: wrong indentation, or an unclosed bracket or quote',
  BAD_SCALAR_START: 'invalid YAML: a value starts with a reserved character. Quote the value.',
  MISSING_CHAR: 'invalid YAML: missing quote, colon or bracket',
  MULTILINE_IMPLICIT_KEY: 'invalid YAML: a key spans several lines. Is a colon missing?',
  TAB_AS_INDENT: 'invalid YAML: indent with spaces, not tabs',
  TAG_RESOLVE_FAILED: 'invalid YAML: unknown tag. Quote a value that starts with !',
  UNEXPECTED_TOKEN: 'invalid YAML: unexpected token',
};

function problemOf({ code, pos }: { readonly code: string; readonly pos: readonly number[] }): YamlProblem {
  const message = SYNTAX[code] ?? `invalid YAML: ${code.toLowerCase().replaceAll('_', ' ')}`;
  return { offset: pos[0] ?? 0, message };
}

/** An unquoted range inside `{ }` or `[ ]` causes a series of errors. Only the cause is reported then. */
function syntaxProblems(text: string, { errors }: Document.Parsed): YamlProblem[] {
  const problems = errors.map(problemOf);
  const offset = problems[0]?.offset ?? 0;
  const isRange = /^[\w.@-]\[\d[\d:,]*\]/.test(text.slice(Math.max(0, offset - 1), offset + 100));
  return isRange ? [{ offset, message: "quote the range inside { } or [ ], as in 'web[1:9]'" }] : problems;
}

/** A resolved node, with the size that it would have if every alias were written out. */
interface Sized {
  readonly node: Node;
  readonly values: number;
  readonly characters: number;
  readonly depth: number;
}

const leaf = (node: Scalar): Sized => ({ node, values: 1, characters: node.source?.length ?? 0, depth: 0 });
const offsetOf = (node: unknown): number => (node as Node | null)?.range?.[0] ?? 0;

/** Resolves a document in one pass. An alias shares the node of its anchor, so nothing is expanded in memory. */
class Resolver {
  readonly problems: YamlProblem[] = [];
  /** Null while the anchored node is being resolved: an alias of it would be circular. */
  readonly #anchors = new Map<string, Sized | null>();
  readonly #allowsDuplicates: boolean;
  #merged = 0;

  constructor({ allowsDuplicates }: Pick<ReadOptions, 'allowsDuplicates'>) {
    this.#allowsDuplicates = allowsDuplicates;
  }

  /** `key` is the nearest key, for messages. */
  resolve(node: unknown, key: string): Sized {
    if (isAlias(node)) {
      const target = this.#anchors.get(node.source) ?? null;
      if (target !== null) return target;
      const why = key === '<<' ? MERGE : `${key === '' ? '' : `${key}: `}${SYNTAX['BAD_ALIAS']}`;
      this.problems.push({ offset: offsetOf(node), message: why });
      return { ...leaf(new Scalar(null)), node: new YAMLMap() };
    }
    const anchor = (node as Node | null)?.anchor;
    if (anchor !== undefined) this.#anchors.set(anchor, null);
    const sized = isMap(node) ? this.#map(node) : isSeq(node) ? this.#list(node, key) : leaf(scalarOf(node));
    // An inner node may have taken the name over.
    if (anchor !== undefined && this.#anchors.get(anchor) === null) this.#anchors.set(anchor, sized);
    return sized;
  }

  #list(source: YAMLSeq, key: string): Sized {
    const children = source.items.map((item) => this.resolve(item, key));
    const list = new YAMLSeq();
    list.items = children.map(({ node }) => node);
    return collection(list, source, children);
  }

  /** An explicit key wins wherever `<<` is. Among merged maps the first wins. */
  #map(source: YAMLMap): Sized {
    const pairs = new Map<string, Pair>();
    const explicit = new Set<string>();
    const children: Sized[] = [];
    for (const pair of source.items) {
      const key = this.resolve(pair.key, '');
      const name = textOf(key.node);
      const value = this.resolve(pair.value, name ?? '');
      const report = (message: string): void => void this.problems.push({ offset: offsetOf(pair.key), message });
      // A key without a value, like the 50 in `{ price: 2,50 }`, is reported at its own position.
      if (pair.value === null) value.node.range = key.node.range ?? null;
      children.push(key, value);
      if (name === undefined) report('a key must be plain text: quote a value that contains {{ }}');
      else if (isMergeKey(pair.key)) {
        // Merging copies pairs, so the limit has to hold before the copy is made.
        this.#merged += value.values;
        enforce('values', this.#merged, offsetOf(pair.key));
        if (!merge(pairs, value.node)) report(MERGE);
      } else if (explicit.has(name) && !this.#allowsDuplicates) report('duplicate key');
      else {
        explicit.add(name);
        pairs.set(name, new Pair(Object.assign(scalarOf(key.node), { value: name }), value.node));
      }
    }
    const map = new YAMLMap();
    map.items = [...pairs.values()];
    return collection(map, source, children);
  }
}

const MERGE = '<<: must be an alias of a mapping, or a list of such aliases';

const isMergeKey = (key: unknown): boolean => isScalar(key) && key.type === 'PLAIN' && key.source === '<<';

/** Adds the pairs whose keys are still free. Returns false when `from` is not a map or a list of maps. */
function merge(pairs: Map<string, Pair>, from: Node): boolean {
  const maps = isSeq(from) ? from.items : [from];
  if (!maps.every((one) => isMap(one))) return false;
  for (const pair of maps.flatMap(({ items }) => items)) if (!pairs.has(keyOf(pair))) pairs.set(keyOf(pair), pair);
  return true;
}

/** A copy without the anchor. A missing node becomes an empty scalar. */
function scalarOf(node: unknown): Scalar {
  if (!isScalar(node)) return Object.assign(new Scalar(null), { source: '' });
  const copy = node.clone() as Scalar;
  delete copy.anchor;
  return copy;
}

function collection(node: YAMLMap | YAMLSeq, source: YAMLMap | YAMLSeq, children: readonly Sized[]): Sized {
  Object.assign(node, { range: source.range, flow: source.flow, tag: source.tag });
  const sized = {
    node,
    values: children.reduce((sum, { values }) => sum + values, 1),
    characters: children.reduce((sum, { characters }) => sum + characters, 0),
    depth: 1 + children.reduce((deepest, { depth }) => Math.max(deepest, depth), 0),
  };
  enforce('values', sized.values, offsetOf(source));
  enforce('expandedText', sized.characters, offsetOf(source));
  enforce('nesting', sized.depth, offsetOf(source));
  return sized;
}

/** A scalar as typed: `1.10`, not 1.1. Undefined for a collection. */
export function textOf(node: unknown): string | undefined {
  return isScalar(node) ? (node.source ?? String(node.value)) : undefined;
}

export const keyOf = ({ key }: Pair): string => textOf(key) ?? '';

/** A resolved node as JavaScript data. `scalar` converts the leaves. */
export function toData(node: unknown, scalar: (leaf: Scalar) => unknown = ({ value }) => value): unknown {
  if (isMap(node)) return Object.fromEntries(node.items.map((pair) => [keyOf(pair), toData(pair.value, scalar)]));
  if (isSeq(node)) return node.items.map((item) => toData(item, scalar));
  return isScalar(node) ? scalar(node) : null;
}

/** For {@link toData}: keeps a number or boolean as text when converting it would change its spelling. */
export const keepSpelling = ({ value, source }: Scalar): unknown =>
  value === null || source === undefined || String(value) === source ? value : source;
