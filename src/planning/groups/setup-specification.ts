/** The keys of a group that set up its machines: `packages`, `files` and `setup`. Pure. */
import * as v from 'valibot';

const ITEMS_MAX = 200;
const Text = v.pipe(
  v.string('must be text'),
  v.check((text) => !text.includes('\0'), 'must not contain NUL bytes'),
);
// biome-ignore lint/suspicious/noControlCharactersInRegex: matches control characters on purpose
const Source = v.pipe(v.string(), v.regex(/^[^\x00-\x1f\x7f]{1,255}$/, 'must be the path of a file in the project'));

const Packages = v.pipe(
  v.array(
    // A trailing hyphen would make apt remove the package.
    v.pipe(v.string(), v.regex(/^[A-Za-z0-9]([\w.+:=~-]{0,126}[\w+])?$/, 'must be a package name such as htop')),
    'must be a list of package names',
  ),
  v.maxLength(ITEMS_MAX, `must list at most ${ITEMS_MAX} packages`),
);

const FileOptions = v.pipe(
  v.strictObject({
    source: v.optional(Source),
    content: v.optional(Text),
    mode: v.optional(v.pipe(v.string(), v.regex(/^[0-7]?[0-7]{3}$/, 'must be an octal mode such as 0644'))),
    owner: v.optional(v.pipe(v.string(), v.regex(/^\w[\w.-]{0,31}(:\w[\w.-]{0,31})?$/, 'must be USER or USER:GROUP'))),
  }),
  v.check(({ source, content }) => (source === undefined) !== (content === undefined), 'requires source or content'),
);

const Files = v.pipe(
  v.record(
    v.pipe(
      v.string(),
      // biome-ignore lint/suspicious/noControlCharactersInRegex: matches control characters on purpose
      v.regex(/^(\/(?!\.\.?(\/|$))[^/\x00-\x1f\x7f]{1,255}){1,32}$/, 'must be the absolute path of a file'),
    ),
    // Not a union, which would only report that an invalid mapping is neither.
    v.lazy((input) => (typeof input === 'object' ? FileOptions : Source)),
    'must be a mapping of paths on the machine to files in the project',
  ),
  v.maxEntries(ITEMS_MAX, `must have at most ${ITEMS_MAX} files`),
);

const InlineScript = v.strictObject({ name: v.optional(Source), run: Text });

const Scripts = v.pipe(
  v.array(
    v.lazy((input) => (typeof input === 'object' ? InlineScript : Source)),
    'must be a list of scripts',
  ),
  v.maxLength(ITEMS_MAX, `must list at most ${ITEMS_MAX} scripts`),
);

export const SETUP_ENTRIES = {
  packages: v.pipe(v.optional(Packages), v.description('Packages to install on each machine')),
  files: v.pipe(
    v.optional(Files),
    v.description('Files to write on each machine: a path in the project, or source or content with mode and owner'),
  ),
  setup: v.pipe(
    v.optional(Scripts),
    v.description('Scripts to run as root before a machine takes tasks: a path in the project, or run with the text'),
  ),
} as const;
export const SETUP_KEYS = ['packages', 'files', 'setup'] as const;

/** The setup keys of a group. In the cluster's stored groups, every file and script is inline. */
export interface SetupEntry {
  readonly packages?: v.InferOutput<typeof Packages> | undefined;
  readonly files?: v.InferOutput<typeof Files> | undefined;
  readonly setup?: v.InferOutput<typeof Scripts> | undefined;
}

/** What runs on each machine of a group, in this order. */
export interface Setup {
  readonly packages: readonly string[];
  readonly files: readonly {
    readonly path: string;
    readonly content: string;
    readonly mode: string;
    readonly owner: string | null;
  }[];
  readonly scripts: readonly { readonly name: string; readonly run: string }[];
}

function notInline(): never {
  throw new Error('assertion failed: files and scripts are read before they are used');
}

/** The setup of an entry whose files and scripts are inline. Null if it has none. */
export function setupOf({ packages = [], files = {}, setup = [] }: SetupEntry): Setup | null {
  if (packages.length + Object.keys(files).length + setup.length === 0) return null;
  return {
    packages: packages.toSorted(),
    files: Object.entries(files)
      .toSorted(([a], [b]) => (a < b ? -1 : 1))
      .map(([path, file]) => {
        const { content = notInline(), mode = '644', owner = null } = typeof file === 'string' ? notInline() : file;
        return { path, content, mode: mode.padStart(4, '0'), owner };
      }),
    scripts: setup.map((script, at) => {
      const { name = `${at + 1}`, run } = typeof script === 'string' ? notInline() : script;
      return { name, run };
    }),
  };
}

/** The parts of a setup that affect a machine. Renaming a script replaces no machines. */
export function setupIdentity({ packages, files, scripts }: Setup): unknown {
  return [packages, files, scripts.map(({ run }) => run)];
}

/** `entry` without its setup keys. */
export function withoutSetup<T extends SetupEntry>({ packages: _p, files: _f, setup: _s, ...rest }: T) {
  return rest;
}
