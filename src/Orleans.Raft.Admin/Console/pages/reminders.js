import { h } from '../dom.js';
import { get } from '../api.js';
import { date, programKey, storedKey, visible } from '../format.js';
import { card, cursorPager, empty, heading, search, table } from '../parts.js';
import { dropButton } from './usage.js';

export default {
  order: 70,
  path: 'reminders',
  title: 'Reminders',
  icon: 'M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18zm0 4v5l3.5 2',
  needsStates: true,
  isManual: true,
  load: ({ parameters: { type, prefix, programKey, after } }) => get('reminders', { type, prefix, programKey, after, limit: 50 }),
  render: ({ isEnabled, reminders, next }, view) => [
    heading('Reminders', 'The reminders that are stored in Raft groups.',
      isEnabled && view.parameters.type && dropButton(view, 'reminders', { type: view.parameters.type }),
      h('button', { type: 'button', onclick: view.refresh }, 'Refresh')),
    card(null, !isEnabled ? empty('This cluster keeps no reminders in Raft, because it does not call UseRaftReminderService.') : [
      h('div.filters',
        search('Grain type', view.parameters.type, 'The whole name', type => view.set({ type, after: null })),
        search('Key starts with', view.parameters.prefix, 'Integer keys are hexadecimal', prefix => view.set({ prefix, after: null })),
        search('Key in the program', view.parameters.programKey, 'Such as 42, or a GUID', programKey => view.set({ programKey, after: null }))),
      reminders.length === 0 ? empty('No reminder matches.') : table(reminders, reminder => `${reminder.key} ${reminder.name}`, [
        { title: 'Key', cell: reminder => h('div.key', programKey(reminder)) },
        { title: 'Stored key', cell: reminder => h('div.key', storedKey(reminder)) },
        { title: 'Grain type', cell: reminder => h('div.key', visible(reminder.type)), isMinor: true },
        { title: 'Reminder', cell: reminder => h('div.key', visible(reminder.name)) },
        { title: 'Period', cell: reminder => reminder.period, isNumber: true, isMinor: true },
        reminders.some(reminder => reminder.isOrphaned) && { title: 'Use', cell: ({ isOrphaned }) => isOrphaned && h('span.badge.warn', { title: 'No silo has a class for this grain type.' }, 'Orphaned') },
        { title: 'Next due', cell: reminder => date(reminder.nextDue) },
      ]),
      cursorPager(view, reminders.length, next),
    ]),
  ],
};
