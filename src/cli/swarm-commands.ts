/** The swarm commands of the table in `commands.ts`. */
import { commandGroup, verbsOf } from './command-table.ts';

const drain = verbsOf(() => import('./commands/swarm-drain.ts'));
const form = verbsOf(() => import('./commands/swarm-form.ts'));
const remove = verbsOf(() => import('./commands/swarm-remove.ts'));
const roles = verbsOf(() => import('./commands/swarm-roles.ts'));

export const SWARM_COMMANDS = commandGroup('Swarm', {
  'bootstrap RANGE…  Install Docker, the agent and certificates on machines': () => import('./commands/bootstrap.ts'),
  'swarm adopt MANAGER  Manage an existing swarm or server with your SSH login': () =>
    import('./commands/swarm-adopt.ts'),
  'swarm init NAME  Create a swarm with one manager': form('init'),
  'swarm form TOPOLOGY RANGE…  Create a swarm with several managers, such as 5/3': form('command'),
  'swarm add HOST…  Join existing servers using your SSH login, and update the cluster file': () =>
    import('./commands/swarm-add.ts'),
  'swarm invite  Print a command that joins any machine as a worker': () => import('./commands/swarm-invite.ts'),
  'swarm invitations  List invitations and their machines': () => import('./commands/swarm-invitations.ts'),
  'swarm join MANAGER RANGE…  Join machines to the swarm': () => import('./commands/swarm-join.ts'),
  'swarm leave RANGE…  Remove nodes at once, even without quorum, and keep their machines': () =>
    import('./commands/swarm-leave.ts'),
  'swarm nodes  List nodes': () => import('./commands/swarm-nodes.ts'),
  'swarm status  Show the leader, quorum, service health and backups': () => import('./commands/swarm-status.ts'),
  'swarm promote RANGE…  Promote workers to managers': roles('promote'),
  'swarm demote RANGE…  Demote managers to workers': roles('demote'),
  'swarm label RANGE… LABEL…  Set (key=value) or remove (key-) node labels': () => import('./commands/swarm-label.ts'),
  'swarm availability active|pause|drain RANGE…  Set whether nodes receive tasks': roles('availability'),
  'swarm drain RANGE…  Move tasks off nodes and wait until they run elsewhere': drain('command'),
  'swarm activate RANGE…  Let drained or paused nodes receive tasks again': drain('activate'),
  'swarm remove RANGE…  Drain, demote and remove nodes safely, and keep their machines': remove('command'),
  'swarm replace [OLD] [NEW]  Replace a running or failed node, or all nodes of a lost region': remove('replace'),
  'swarm rebalance [SERVICE…]  Spread tasks evenly over the nodes': () => import('./commands/swarm-rebalance.ts'),
  'swarm upgrade RANGE…  Upgrade, reboot or resize nodes in a rolling update': () =>
    import('./commands/swarm-upgrade.ts'),
  'swarm lead NODE  Transfer leadership to another manager': () => import('./commands/swarm-lead.ts'),
  'swarm journal  Show past and running operations': () => import('./commands/swarm-journal.ts'),
  'swarm unlock-key  Store or forget the autolock key on the managers': () => import('./commands/swarm-unlock-key.ts'),
  'swarm token worker|manager  Show or rotate a join token': () => import('./commands/swarm-token.ts'),
  'swarm rebuild  Recover from quorum loss using a surviving manager': () => import('./commands/swarm-rebuild.ts'),
});
