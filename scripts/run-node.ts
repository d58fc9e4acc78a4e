/** What the scripts that start a suite or a benchmark by its name share. */

/** Prints the names that `script` accepts. Exits with 2 if the user gave another one. */
export function listNames(script: string, names: readonly string[], given: string | undefined): never {
  const problem = given === undefined ? '' : `Unknown name: ${given}\n`;
  process.stderr.write(`${problem}Usage: npm run ${script} -- NAME [ARGS...]\nNames: ${names.join(', ')}\n`);
  process.exit(given === undefined ? 0 : 2);
}

/** Replaces this process, so that signals reach the program and its exit code reaches npm. */
export function becomeNode(args: readonly string[], env: Readonly<Record<string, string>> = {}): void {
  if (process.execve === undefined) throw new Error('This script requires Linux or macOS');
  process.execve(process.execPath, [process.execPath, ...args], { ...process.env, ...env });
}
