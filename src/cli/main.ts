/** The process `belt`: the cache of compiled code first, and a short way for a Tab, which each shell waits for. */
import { enableCompileCache } from '../files/user-folders.ts';

const isWindows = process.platform === 'win32';
if (!isWindows) enableCompileCache();
const [, , first, second, , ...typed] = process.argv;
if (isWindows) void import('./output/windows.ts').then(({ refuseWindows }) => refuseWindows());
else if (first === 'completion' && second === 'words')
  void Promise.all([import('./commands/completion.ts'), import('./commands.ts')]).then(
    async ([{ answer }, { ALL_COMMANDS }]) =>
      process.stdout.write(await answer(typed, ALL_COMMANDS, { cwd: process.cwd(), env: process.env })),
  );
else if (first === '--controller') void import('./controller-main.ts').then(({ main }) => main());
else void import('./process.ts').then(({ main }) => main());
