/** A project in a temporary directory whose env files are imported, beside the same project under plain Compose. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { on } from '../../src/library/call.ts';
import { withAssignments } from '../../src/operations/stacks/edit-variables.ts';
import { prepareImport } from '../../src/operations/stacks/import-files.ts';
import { loadProject } from '../../src/operations/stacks/load-project.ts';
import { parseProject } from '../../src/operations/stacks/run-compose.ts';
import { EMPTY_STORE } from '../../src/planning/variables/store.ts';

export class ImportedProject {
  folder = realpathSync(mkdtempSync(path.join(tmpdir(), 'belt-imported-')));
  store = EMPTY_STORE;
  /** The shell's further variables. */
  shell = {};
  messages = [];
  /** The answer to each question. */
  answer = null;

  constructor(files) {
    this.write(files);
  }

  /** Null removes a file. */
  write(files) {
    for (const [name, content] of Object.entries(files)) {
      const file = path.join(this.folder, name);
      mkdirSync(path.dirname(file), { recursive: true });
      if (content === null) rmSync(file, { force: true });
      else
        writeFileSync(
          file,
          typeof content === 'string' || Buffer.isBuffer(content) ? content : JSON.stringify(content),
        );
    }
  }

  get #env() {
    return { ...process.env, PWD: this.folder, ...this.shell };
  }

  run(act) {
    const listener = { tell: ({ message }) => this.messages.push(message), choose: async () => this.answer };
    return on({ folder: this.folder, env: this.#env, listener }, 'stack config', act);
  }

  async import(...files) {
    this.store = await this.run(async (ws) => (await prepareImport(ws, files))(this.store));
  }

  async set(values, file = undefined) {
    this.store = await this.run((ws) => withAssignments(ws, this.store, new Map(Object.entries(values)), file));
  }

  load() {
    const request = { name: 'shop', files: [], envFiles: [], profiles: [] };
    return this.run((ws) =>
      loadProject(ws, request, { storeOf: async () => this.store, variables: 'shell', asks: false }),
    );
  }

  /** What `docker compose config` makes of the files on the disk. */
  truth() {
    const options = { cwd: this.folder, env: this.#env, stdio: 'pipe' };
    return parseProject(String(execFileSync('docker', ['compose', '-p', 'shop', 'config', '--format=json'], options)));
  }

  [Symbol.dispose]() {
    rmSync(this.folder, { recursive: true });
  }
}
