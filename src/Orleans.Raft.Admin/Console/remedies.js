// Gives each command in a problem's remedy the console's own button for it, or a link to the page that has the button.

import { h } from './dom.js';
import { action, href } from './parts.js';
import { unpin } from './pages/groups.js';
import { add, drain, remove } from './pages/silos.js';
import { dropButton } from './pages/usage.js';

const link = (label, page, parameters) => h('a.button', { href: href(page, parameters) }, label);

const onSilo = (verb, ask, kind) => (view, problem) => {
  const silo = view.status.silos.find(one => one.name === problem.silo);
  return silo && action(view, `${verb} ${silo.name}…`, () => ask(view, silo), kind);
};

const backups = view => view.access.canReadStates && link('Backups', 'backups');
const group = (_, problem) => problem.group && link(`Show ${problem.group}`, 'groups', { id: problem.group });

// The command ends with the grain type as a shell takes it, or with a placeholder.
const orphans = kind => (view, { command }) => !command.endsWith(' TYPE') && dropButton(view, kind, { type: command.split(' ').at(-1).replaceAll('\\', '') });

// By the first words of the command. Commands for stopped silos have no button.
const buttons = {
  'silo add': onSilo('Add', add),
  'silo drain': onSilo('Drain', drain, 'risky'),
  // These remedies remove a voter only after it has got a spare.
  'silo remove': (view, problem) => !problem.kind?.startsWith('voter-needs-') && onSilo('Remove', remove, 'risky')(view, problem),
  'silo can-stop': (_, problem) => problem.silo && link(`Show ${problem.silo}`, 'silos', { name: problem.silo }),
  'group recover': () => link('Groups to recover', 'groups', { health: 'unavailable' }),
  'group drop': () => link('Groups to drop', 'groups', { health: 'unregistered' }),
  'group unpin': (view, problem) => problem.group && action(view, `Unpin ${problem.group}…`, () => unpin(view, problem.group)),
  'group': group,
  'autopilot': () => link('Autopilot', 'autopilot'),
  'backup': backups,
  'restore': backups,
  'reminder drop': orphans('reminders'),
  'journal drop-jobs': orphans('jobs'),
  'stream drop-subscriptions': orphans('subscriptions'),
  'stream': view => view.access.canReadStates && link('Streams', 'streams'),
};

export function remedyButtons(view, problem) {
  const names = (problem.commands ?? []).map(command => Object.keys(buttons).find(words => command.startsWith(`orleans-raft ${words} `) || command === `orleans-raft ${words}`));
  const found = [...new Set(names.filter(Boolean))].map(name => buttons[name](view, problem)).filter(Boolean);
  return found.length > 0 && h('div.actions', found);
}
