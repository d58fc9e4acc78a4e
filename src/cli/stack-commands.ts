/** The commands for applications in the table of `commands.ts`. */
import { commandGroup, verbsOf } from './command-table.ts';

const deploy = verbsOf(() => import('./commands/stack-deploy.ts'));
const image = verbsOf(() => import('./commands/image.ts'));
const service = verbsOf(() => import('./commands/service.ts'));
const tasks = verbsOf(() => import('./commands/service-tasks.ts'));
const stack = verbsOf(() => import('./commands/stack.ts'));

export const STACK_COMMANDS = commandGroup('Applications', {
  'deploy [STACK]  Deploy a Compose file (alias of stack deploy)': deploy('deploy'),
  'stack deploy [STACK]  Deploy a Compose file, verify it, and roll back on failure': deploy('deploy'),
  'stack config [STACK]  Print the stack file that would be deployed': deploy('config'),
  'stack env [ACTION] [ARGUMENT…]  Manage the variables of a stack: ls, import, set or unset': () =>
    import('./commands/stack-env.ts'),
  'stack ls  List stacks': stack('ls'),
  'stack ps [STACK]  List the tasks of a stack': stack('ps'),
  'stack history [STACK]  List the releases of a stack': stack('history'),
  'stack rollback [STACK] [RELEASE]  Deploy an earlier release again': deploy('rollback'),
  'stack rm STACK  Remove a stack, but keep its volumes and variables': stack('rm'),
  'stack token [NAME]  Issue, list or revoke deploy tokens for CI': () => import('./commands/stack-token.ts'),
  'stack init TEMPLATE [DIR]  Start a project from a template, such as hello or traefik': () =>
    import('./commands/stack-init.ts'),
  'service ls  List services': () => import('./commands/service-ls.ts'),
  'service ps [SERVICE…]  List the tasks of services': service('ps'),
  'service logs [SERVICE[.SLOT]]  Show the logs of a service from all its nodes': () =>
    import('./commands/service-logs.ts'),
  'service exec SERVICE[.SLOT] -- COMMAND  Run a command in a container of a service': service('exec'),
  'service run SERVICE[.SLOT] -- COMMAND  Run a one-off task with the settings and data of a service': tasks('run'),
  'service forward SERVICE[.SLOT] [LOCAL:]PORT  Forward a local port to a service': tasks('forward'),
  'service restart SERVICE  Replace the tasks of a service, and wait until they are healthy': tasks('restart'),
  'image push IMAGE…  Upload local images, so that every node can run them': image('push'),
  'image ls  List the images that the cluster stores': image('ls'),
  'image prune  Remove unused images from all nodes and the store': image('prune'),
});
