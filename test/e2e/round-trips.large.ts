/** Also counts the round trips after 20 deployments and 20 backups. */
import './round-trips.e2e.ts';
