/**
 * Every command that works, in the order of the help, each loaded when it is run. A verb that does not work yet is not
 * here.
 */
import type { CommandEntry, CommandGroup } from './args/command.ts';
import type { Command } from './command.ts';
import { commandGroup, verbsOf } from './command-table.ts';
import { SWARM_COMMANDS } from './swarm-commands.ts';
import { STACK_COMMANDS } from './stack-commands.ts';

const apply = verbsOf(() => import('./commands/apply.ts'));
const cluster = verbsOf(() => import('./commands/cluster.ts'));
const removal = verbsOf(() => import('./commands/cluster-rm.ts'));
const controller = verbsOf(() => import('./commands/controller.ts'));
const share = verbsOf(() => import('./commands/cluster-share.ts'));
const driver = verbsOf(() => import('./commands/driver.ts'));
const group = verbsOf(() => import('./commands/group.ts'));
const access = verbsOf(() => import('./commands/access.ts'));
const network = verbsOf(() => import('./commands/network.ts'));
const proxy = verbsOf(() => import('./commands/proxy.ts'));
const logStore = verbsOf(() => import('./commands/log-store.ts'));
const dns = verbsOf(() => import('./commands/dns.ts'));
const notify = verbsOf(() => import('./commands/notify.ts'));
const monitor = verbsOf(() => import('./commands/monitor.ts'));
const operator = verbsOf(() => import('./commands/certs-operator.ts'));
const power = verbsOf(() => import('./commands/power.ts'));
const top = verbsOf(() => import('./commands/top.ts'));
const disk = verbsOf(() => import('./commands/disk.ts'));
const volume = verbsOf(() => import('./commands/volume.ts'));
const backup = verbsOf(() => import('./commands/backup.ts'));
const backupRestore = verbsOf(() => import('./commands/backup-restore.ts'));
const snapshot = verbsOf(() => import('./commands/snapshot.ts'));

export const COMMAND_GROUPS: readonly CommandGroup<Command>[] = [
  commandGroup('Machines', {
    'create SIZE RANGE…  Create machines': () => import('./commands/create.ts'),
    'ls [RANGE…]  List machines': () => import('./commands/ls.ts'),
    'status [RANGE…]  Count machines by status, or wait for a status': () => import('./commands/status.ts'),
    'ip RANGE…  Print the IP addresses of machines': () => import('./commands/ip.ts'),
    'active [NAME]  Show or set the machine that belt docker uses': () => import('./commands/active.ts'),
    'start RANGE…  Start machines': power('start'),
    'stop RANGE…  Shut down machines': power('stop'),
    'restart RANGE…  Reboot machines': () => import('./commands/restart.ts'),
    'kill RANGE…  Power off machines immediately': power('kill'),
    'pause RANGE…  Pause machines': power('pause'),
    'unpause RANGE…  Unpause machines': power('unpause'),
    'resize RANGE… SIZE  Change the size of machines': power('resize'),
    'snapshot RANGE…  Take disk snapshots for use with create --image': () => import('./commands/snapshot.ts'),
    'snapshot prepare SIZE  Build an image with Docker and the agent preinstalled': snapshot('prepare'),
    'snapshot ls  List snapshots': snapshot('ls'),
    'snapshot rm RANGE@LABEL…  Remove snapshots': snapshot('rm'),
    'rm RANGE…  Destroy machines, and remove their nodes from the swarm': () => import('./commands/rm.ts'),
    'ssh NAME [COMMAND…]  Open a shell or run a command on one machine': () => import('./commands/ssh.ts'),
    'exec RANGE… -- COMMAND  Run a command on many machines': () => import('./commands/exec.ts'),
    'logs RANGE…  Show the logs of the agent, Docker or a systemd unit': () => import('./commands/logs.ts'),
    'cp SOURCE TARGET  Copy a file to machines, or from one (NAME:PATH)': () => import('./commands/cp.ts'),
    'ssh-config [RANGE…]  Print an OpenSSH configuration for the machines': () => import('./commands/ssh-config.ts'),
    'inventory  Print an Ansible inventory': () => import('./commands/inventory.ts'),
    'sizes [SIZE]  List machine sizes and prices': () => import('./commands/sizes.ts'),
    'doctor [NAME…]  Find and fix problems in the cluster': () => import('./commands/doctor.ts'),
    'recover  Recover from lost machines, regions or quorum': () => import('./commands/recover.ts'),
  }),
  commandGroup('Cluster file and groups', {
    'init [NAME]  Write a new cluster file (belt.cluster.yml)': () => import('./commands/init.ts'),
    'plan  Show the changes and cost of applying the cluster file': () => import('./commands/plan.ts'),
    'apply  Create or update the cluster to match the cluster file': apply('command'),
    'controller install  Run the controller on the managers, or update its credentials and hooks':
      controller('install'),
    'controller uninstall  Remove the controller and its credentials from the managers': controller('uninstall'),
    'controller status  Show the active controller and its last check': controller('status'),
    'controller logs [RANGE…]  Show the log of the active controller, or of other managers': controller('logs'),
    'controller policy  Print the minimum cloud permissions that the controller requires': controller('policy'),
    'keep  Run the controller on this computer': () => import('./commands/keep.ts'),
    'group ls  List groups': group('ls'),
    'group show GROUP  Show the status and settings of a group': group('show'),
    'group scale GROUP=NUMBER…  Set group sizes in the cluster file and apply it': apply('scale'),
    'group rollback GROUP  Roll a group back to its previous machine settings': apply('rollback'),
    'group pause GROUP…  Pause healing and updates of groups': group('pause'),
    'group resume GROUP…  Resume paused groups': group('resume'),
    'group unmanage GROUP…  Stop managing groups, but keep their machines': group('unmanage'),
    'group rm GROUP…  Remove groups from the cluster file and destroy their machines': apply('remove'),
    "group history GROUP  Show the changes to a group's machines": group('history'),
  }),
  STACK_COMMANDS,
  SWARM_COMMANDS,
  commandGroup('Monitoring', {
    'dashboard  Open a live, read-only dashboard in the browser': () => import('./commands/dashboard.ts'),
    'top [RANGE…]  Show the resource usage of nodes (alias of top nodes)': top('nodes'),
    'top nodes [RANGE…]  Show the CPU, memory, disk and network usage of nodes': top('nodes'),
    'top services [RANGE…]  Show the resource usage of services': top('services'),
    'top tasks [RANGE…]  Show the resource usage of tasks': top('tasks'),
    'metrics [RANGE…]  Print Prometheus metrics, or serve them with --listen': () => import('./commands/metrics.ts'),
    'notify enable  Have the managers send problems to a webhook': notify('enable'),
    'notify disable  Stop notifications and the heartbeat': notify('disable'),
    'notify test  Send a test notification from the managers': notify('test'),
    'notify ls  List the problems that the managers are tracking': notify('ls'),
    'log-store enable  Have the managers store the logs of services and machines': logStore('enable'),
    'log-store key  Print the key that decrypts the stored logs': logStore('key'),
    'log-store disable  Stop collecting logs': logStore('disable'),
    'monitor  Deploy Prometheus, Alertmanager and Grafana on the cluster': monitor('command'),
    'monitor rm  Remove the monitoring stack and revoke its certificate': monitor('rm'),
  }),
  commandGroup('Network', {
    'network  Show addresses and firewall rules, or test connectivity': network('command'),
    'network apply  Update firewall rules and node addresses': network('apply'),
    'network migrate KIND  Move a running swarm to the mesh or to private addresses': network('migrate'),
    "network secure  Close Docker's ports on your servers, and encrypt public traffic": network('secure'),
    'network rotate [RANGE…]  Rotate the WireGuard keys of the mesh': network('rotate'),
    'domain ls  Check the URLs of services, with their DNS and certificates': () => import('./commands/domain-ls.ts'),
    'domain renew NAME  Renew the certificate of a domain now': () => import('./commands/domain-renew.ts'),
    'proxy config  Show or change the settings of the HTTPS proxy': proxy('config'),
    'proxy enable  Install or repair the HTTPS proxy': proxy('enable'),
    'proxy update  Update the HTTPS proxy, one node at a time': proxy('update'),
    'proxy disable  Remove the HTTPS proxy': proxy('disable'),
    'dns enable  Have the managers keep DNS records pointed at the cluster': dns('enable'),
    'dns take NAME…  Replace DNS records that belt did not create': dns('take'),
    'dns disable  Stop updating DNS records': dns('disable'),
    'lb ls  List load balancers, their addresses and the health of their members': () => import('./commands/lb-ls.ts'),
  }),
  commandGroup('Volumes', {
    'volume ls [RANGE…]  List the volumes and bind mounts that hold node-local data': () =>
      import('./commands/volume-ls.ts'),
    'volume move VOLUME NODE  Move a volume and its services to another node': volume('move'),
    'volume rm VOLUME  Remove a volume from one node': volume('rm'),
    'disk ls  List the cloud disks of volumes, and their cost': disk('ls'),
    'disk use DISK NODE  Switch a volume to one of its other disks': disk('use'),
    'disk rm DISK  Delete a cloud disk and its data': disk('rm'),
  }),
  commandGroup('Backups', {
    'backup create  Back up the cluster, its images and all its data': backup('create'),
    'backup schedule  Have the managers take backups at an interval': backup('schedule'),
    'backup ls  List backups': backup('ls'),
    'backup show [ID]  Show the contents of a backup': backup('show'),
    'backup verify [ID]  Check the files and checksums of a backup': backup('verify'),
    'backup script  Print a script that restores the cluster from its latest backup': share('recoveryScript'),
    'backup drill [ID]  Test a restore on this computer': backupRestore('drill'),
    'backup restore [ID]  Restore the whole cluster, or one volume': backupRestore('restore'),
    'backup extract ID [PATH]  Copy files from a backup to this computer': backupRestore('extract'),
    'backup prune  Remove the backups that the retention policy does not keep': backup('prune'),
    'backup rm ID…  Remove backups': backup('rm'),
  }),
  commandGroup('Docker', {
    'docker [ARGS…]  Run a docker command on a manager, or on --host': () => import('./commands/docker.ts'),
    'context  Create a Docker context for the cluster': () => import('./commands/context.ts'),
    'env [NAME]  Print variables that point docker at a machine': () => import('./commands/env.ts'),
  }),
  commandGroup('Access', {
    'access  List who can get into the cluster': access('list'),
    'access lock-out [NAME]  Lock out a stolen computer by replacing every key': access('lockOutComputer'),
    'access finish  Finish ending the access that was taken away': access('finish'),
    'certs ls  List certificates and their expiry dates': () => import('./commands/certs-ls.ts'),
    'certs renew RANGE…  Renew agent certificates over SSH': () => import('./commands/certs-renew.ts'),
    'certs rotate  Replace the cluster CA without downtime': () => import('./commands/certs-rotate.ts'),
    "ssh-key rotate  Replace the cluster's SSH key on every machine": () => import('./commands/ssh-key.ts'),
    'certs operator [NAME]  Issue or renew an operator certificate': operator('command'),
    'certs revoke NAME  Revoke the certificates with a name or serial number': operator('revocation'),
  }),
  commandGroup('Clusters', {
    'cluster new NAME  Create an empty cluster and switch to it': cluster('create'),
    'cluster ls  List clusters': () => import('./commands/cluster-ls.ts'),
    'cluster use NAME  Switch to another cluster': cluster('use'),
    "cluster update KEY=VALUE…  Change the cluster's configuration": cluster('update'),
    'cluster config  Show the effective configuration': cluster('config'),
    'cluster export FILE  Export encrypted cluster access for a colleague': share('exportFile'),
    'cluster import [FILE]  Import an exported cluster, or print your public key': share('importFile'),
    'cluster detach [NAME]  Remove belt from a cluster and leave its swarm running': () =>
      import('./commands/cluster-detach.ts'),
    'destroy  Destroy the selected cluster and all its machines': removal('destroy'),
    'cluster rm NAME  Remove a cluster and destroy its machines': removal('command'),
    'use NAME  Switch to another cluster (short for cluster use)': cluster('use'),
  }),
  commandGroup('Drivers', {
    'driver ls  List built-in drivers and plugins, with their abilities': driver('ls'),
    'driver test DRIVER [RANGE…]  Test a driver on two temporary machines in your account': driver('test'),
  }),
  commandGroup('Other', {
    'topology SPEC  Explain the fault tolerance of a topology such as 5/3': () => import('./commands/topology.ts'),
    'completion SHELL  Print the completion script for bash, zsh or fish': async () => ({
      command: (await import('./commands/completion.ts')).completionOf(ALL_COMMANDS),
    }),
  }),
];

export const ALL_COMMANDS: readonly CommandEntry<Command>[] = COMMAND_GROUPS.flatMap((group) => group.entries);
