/** Follows a page of the manual as a reader would: writes its files, runs its commands and compares their output. */
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect } from 'vitest';

import { BELT } from './program.ts';
import { until } from './until.ts';

const ROOT = path.dirname(import.meta.dirname);
const BLOCK = /^```(\w+)\n([\s\S]*?)^```$/gm;
/** A command of a `console` block with its comment and the name of its prompt, and the output up to the next command. */
const EXCHANGE = /^(?:# (.*)\n)?(\w*)\$ (.*)\n((?:(?!(?:# .*\n)?\w*\$ ).*\n)*)/gm;

/** Returns the text of a page by its `##` headings. The text before the first one has the heading ''. */
export function sectionsOf(page) {
  const [introduction, ...sections] = readFileSync(path.join(ROOT, page), 'utf8').split(/^## /m);
  return new Map([['', introduction], ...sections.map((text) => [text.slice(0, text.indexOf('\n')), text])]);
}

/** A shell that keeps its directory and exported variables between commands, and confirms belt's prompts. */
export class Terminal {
  constructor(cwd, env) {
    this.cwd = cwd;
    this.env = env;
  }

  /** Returns the exit code, and stdout and stderr as one text. */
  async run(command) {
    const script = `belt() { "${BELT}" --yes "$@"; }
      set -o pipefail
      { ${command}
      } </dev/null 2>&1
      code=$?; env -0 >&2; exit $code`;
    const options = { cwd: this.cwd, env: this.env, timeout: 900_000 };
    const { code, output, variables } = await new Promise((resolve) =>
      execFile('bash', ['-c', script], options, (error, output, variables) =>
        resolve({ code: error === null ? 0 : (error.code ?? error.signal), output, variables }),
      ),
    );

    const entries = [...variables.matchAll(/(\w+)=([^\0]*)\0/g)].map(([, name, value]) => [name, value]);
    this.env = { ...this.env, ...Object.fromEntries(entries) };
    this.cwd = this.env.PWD ?? this.cwd;
    return { code, output };
  }
}

function commandsIn(block) {
  const lines = block.trim().split('\n');
  return lines.filter((line) => !line.startsWith('#'));
}

/**
 * The blocks of a page mean:
 *
 * - `sh`: commands that succeed.
 * - `console`: commands and some lines of their output, in order. The prompt `NAME$` selects another terminal. A command
 *   fails only if it follows the line `# Exits with CODE`. `# After a few seconds` waits for the output.
 * - `diff`: an edit of the file in its `+++` line.
 * - Any other block is a file if its first line is a comment with the file's name.
 */
export class Reader {
  /** Everything that the commands have printed. */
  transcript = '';

  /**
   * `adapt` replaces the page's examples, such as addresses, with the test's values. `varying` matches the output that
   * differs between runs.
   */
  constructor(terminals, { adapt = (text) => text, varying = /$^/g, log = () => {} } = {}) {
    Object.assign(this, { terminals, adapt, varying, log });
  }

  async follow(text) {
    for (const [, language, body] of text.matchAll(BLOCK)) {
      if (language === 'sh') for (const command of commandsIn(body)) await this.#run('', command, '');
      else if (language === 'console')
        for (const [, comment, prompt, command, shown] of body.matchAll(EXCHANGE))
          await this.#run(prompt, command, shown, comment);
      else if (language === 'diff') this.#edit(this.adapt(body));
      else this.#write(this.adapt(body));
    }
  }

  async #run(prompt, command, shown, comment = '') {
    const attempt = async () => {
      const { code, output } = await this.terminals[prompt].run(this.adapt(command));
      const exchange = `${prompt}$ ${command}\n${output}`;
      this.transcript += output;
      this.log(exchange);

      expect(code, exchange).toBe(Number(/^Exits with (\d+)$/.exec(comment)?.[1] ?? 0));
      let remaining = this.#comparable(output);
      for (const line of this.#comparable(this.adapt(shown))) {
        expect(remaining, exchange).toContain(line);
        remaining = remaining.slice(remaining.indexOf(line) + 1);
      }
      return true;
    };
    await (comment === 'After a few seconds' ? until(command, 60_000, attempt) : attempt());
  }

  #comparable(output) {
    const lines = output.replaceAll(this.varying, '*').split('\n');
    return lines.map((line) => line.trim().replaceAll(/\s+/g, ' ')).filter((line) => line !== '' && line !== '...');
  }

  #write(content) {
    const name = /^(?:#|\/\/) (\S+)\n/.exec(content)?.[1];
    expect(name, `The block names no file:\n${content}`).toBeDefined();

    const file = path.join(this.terminals[''].cwd, name);
    mkdirSync(path.dirname(file), { recursive: true });
    writeFileSync(file, content);
  }

  #edit(diff) {
    const [header, ...lines] = diff.trimEnd().split('\n');
    const side = (marks) => lines.flatMap((line) => (marks.includes(line[0]) ? line.slice(1) : [])).join('\n');
    const file = path.join(this.terminals[''].cwd, header.replace('+++ ', ''));

    const parts = readFileSync(file, 'utf8').split(side(' -'));
    expect(parts, `The edit does not apply once:\n${diff}`).toHaveLength(2);
    writeFileSync(file, parts.join(side(' +')));
  }
}
