import { h } from '../dom.js';
import { get } from '../api.js';
import { capital, count, date } from '../format.js';
import { badge, card, empty, groupLink, heading, table, withCommands } from '../parts.js';

const modes = {
  on: 'It repairs, drains and balances replicas by itself.',
  advise: 'It only shows what it would do. To let it act, set RaftOptions.Autopilot to On.',
  off: 'It plans nothing. To turn it on, set RaftOptions.Autopilot.',
};

const kinds = { death: 'Lost', leave: 'Left', rejoin: 'Rejoined' };

const move = step => step.group && [step.from.join(', ') || 'new', step.to.join(', ') || 'removed'].join(' → ');

const steps = (list, hasTimes) => table(list, step => `${step.time} ${step.group} ${step.silo}`, [
  hasTimes && { title: 'Time', cell: step => date(step.time), isMinor: true },
  { title: 'Step', cell: step => h('span.tag', kinds[step.kind] ?? capital(step.kind)), isMinor: true },
  { title: 'Group', cell: step => step.group ? groupLink(step.group) : '–' },
  { title: 'Replica', cell: step => move(step) ?? '–' },
  { title: 'Reason', cell: step => h('div.wrap', step.reason) },
]);

export default {
  order: 30,
  path: 'autopilot',
  title: 'Autopilot',
  icon: 'M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18zm3.5 5.5-2 5-5 2 2-5z',
  load: async () => Object.assign(...await Promise.all([get('plan'), get('events')])),
  render: ({ mode, isAtRest, underWay, advised, obstacles, events }) => [
    heading(['Autopilot ', badge(mode)], modes[mode]),
    isAtRest && card('Plan', empty('No replica is moving, and nothing is to be done.')),
    obstacles.length > 0 && card('Obstacles', table(obstacles, obstacle => obstacle.reason, [
      { title: 'What is in the way', cell: obstacle => h('div.wrap', withCommands(obstacle.reason)) },
      { title: 'Groups', cell: ({ groups }) => h('div.wrap', groups.length > 3 ? count(groups.length, 'group') : groups.map(id => [groupLink(id), ' '])) },
    ])),
    underWay.length > 0 && card('Under way', steps(underWay, true)),
    advised.length > 0 && card('Next steps', steps(advised, false)),
    card('Events', events.length > 0 ? steps(events, true) : empty('No replica has moved yet.')),
  ],
};
