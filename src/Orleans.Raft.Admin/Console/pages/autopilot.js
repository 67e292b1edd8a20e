import { h } from '../dom.js';
import { get, post } from '../api.js';
import { capital, count, date } from '../format.js';
import { action, badge, card, confirm, empty, groupLink, heading, table, withCommands } from '../parts.js';

const modes = {
  on: 'It repairs, drains and balances replicas by itself.',
  advise: 'It only shows what it would do. To let it act, set RaftOptions.Autopilot to On.',
  off: 'It plans nothing. To turn it on, set RaftOptions.Autopilot.',
};

const kinds = { death: 'Lost', leave: 'Left', rejoin: 'Rejoined', lead: 'Leader' };

const move = step => step.group && [step.from.join(', ') || 'new', step.to.join(', ') || 'removed'].join(' → ');

const steps = (list, hasTimes) => table(list, step => `${step.time} ${step.group} ${step.silo} ${step.reason}`, [
  hasTimes && { title: 'Time', cell: step => date(step.time) },
  { title: 'Step', cell: step => h('span.tag', kinds[step.kind] ?? capital(step.kind)), isMinor: true },
  { title: 'What and why', cell: step => h('div.wrap', step.group && h('p', groupLink(step.group), `: ${move(step)}`), step.reason) },
]);

function history(events) {
  const [notable, routine] = [events.filter(one => !one.isRoutine), events.filter(one => one.isRoutine)];
  return card('Events', [
    notable.length > 0 ? steps(notable, true) : empty('No replica has moved yet.'),
    routine.length > 0 && h('details', h('summary.padded', `${count(routine.length, 'routine change')} of leaders`), steps(routine, true)),
  ]);
}

const pauseButton = view => action(view, 'Pause…', () => confirm(view, {
  title: 'Pause the autopilot?',
  text: 'It then only shows what it would do. It replaces no lost replica, moves no vote and balances no leader until the pause ends. Moves that are under way continue.',
  fields: [{ name: 'minutes', label: 'For how many minutes', placeholder: '60' }],
  verb: 'Pause',
  run: values => post('autopilot/pause', values),
}));

export const resumeButton = view => action(view, 'Resume…', () => confirm(view, {
  title: 'Resume the autopilot?',
  text: 'The pause ends, and the setting RaftOptions.Autopilot applies again.',
  verb: 'Resume',
  run: () => post('autopilot/resume'),
}));

export default {
  order: 30,
  path: 'autopilot',
  title: 'Autopilot',
  icon: 'M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18zm3.5 5.5-2 5-5 2 2-5z',
  load: async () => Object.assign(...await Promise.all([get('plan'), get('events')])),
  render: ({ mode, pausedUntil, isAtRest, underWay, advised, obstacles, events }, view) => [
    pausedUntil ? heading(['Autopilot ', badge('paused')], `Until ${date(pausedUntil)}, it only shows what it would do.`, resumeButton(view))
      : heading(['Autopilot ', badge(mode)], modes[mode], mode === 'on' && pauseButton(view)),
    isAtRest && card('Plan', empty('No replica is moving, and nothing is to be done.')),
    obstacles.length > 0 && card('Obstacles', table(obstacles, obstacle => obstacle.reason, [
      { title: 'What is in the way', cell: obstacle => h('div.wrap', withCommands(obstacle.reason)) },
      { title: 'Groups', cell: ({ groups }) => h('div.wrap', groups.length > 3 ? count(groups.length, 'group') : groups.map(id => [groupLink(id), ' '])) },
    ])),
    underWay.length > 0 && card('Under way', steps(underWay, true)),
    advised.length > 0 && card('Next steps', steps(advised, false)),
    history(events),
  ],
};
