// Runs in the page, which was opened at #crash, and posts the problems that it finds to the parent frame.
'use strict';
const problems = new Set();
const check = (holds, problem) => holds || problems.add(`${location.hash}: ${problem}`);
const every = (selector, root = document) => [...root.querySelectorAll(selector)].filter(element => element.getClientRects().length);
const box = element => element.getBoundingClientRect();
const isInside = (inner, outer) =>
  inner.left >= outer.left - 1 && inner.right <= outer.right + 1 && inner.top >= outer.top - 1 && inner.bottom <= outer.bottom + 1;
const overlap = (a, b) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
/** Returns whether the page has handled the key, so that the browser would not. */
const press = (key, repeat) => !document.activeElement.dispatchEvent(new KeyboardEvent('keydown', { key, repeat, bubbles: true, cancelable: true }));
const beginLesson = wanted => begin(LESSONS.findIndex(({ name }) => name === wanted));

/** Only a small phone may need to scroll to a request or fault. */
const isSmall = innerHeight < 600;

function checkControls() {
  for (const control of every(':is(header, footer) :is(button, select, input), #note')) {
    if (isSmall && $('actions').contains(control)) control.scrollIntoView({ block: 'nearest', inline: 'nearest' });
    const { x, y, width, height } = box(control);
    const isOnTop = control.contains(document.elementFromPoint(x + width / 2, y + height / 2));
    check(isOnTop && isInside(box(control), new DOMRect(0, 0, innerWidth, innerHeight)), `${control.id || control.textContent} is out of view`);
  }
  for (const control of PHONE.matches ? every('button, select') : []) {
    check(Math.min(box(control).width, box(control).height) >= 44, `${control.id || control.textContent} is too small to tap`);
  }
  for (const button of every('button')) check(button.scrollWidth <= button.clientWidth, `"${button.textContent}" is cut off`);
  check(every('#save, #speed').length === 2, 'the export or the speed is hidden');
  const main = document.querySelector('main');
  check(main.scrollWidth <= main.clientWidth, 'the page scrolls sideways');
  check($('note').scrollHeight <= $('note').clientHeight + 1, 'the note is cut off');
}

function checkLabels() {
  for (const network of every('.network svg')) {
    const points = every('.link', network).flatMap(link => Array.from({ length: 21 }, (_, nth) => {
      const { x, y } = link.getPointAtLength(link.getTotalLength() * nth / 20).matrixTransform(link.getScreenCTM());
      return new DOMRect(x, y, 1, 1);
    }));
    const obstacles = [...points, ...every('.mail', network).map(box)];
    for (const label of every('.label', network)) {
      const bounds = box(label);
      check(isInside(bounds, box(network)), `"${label.textContent}" is cut off`);
      check(!obstacles.some(other => overlap(bounds, other)), `a link or message crosses "${label.textContent}"`);
      check(!label.textContent.trim().endsWith(','), `"${label.textContent}" ends in a comma`);
    }
  }
  for (const table of every('table')) check(isInside(box(table), box(table.parentNode)), 'a log is cut off');
}

/** The first drawing, which is the network or a diagram, needs no scrolling. */
function checkPicture() {
  const [first] = every('.views svg').map(box).sort((a, b) => a.top - b.top);
  const visible = Math.min(first.bottom, box(document.querySelector('main')).bottom) - first.top;
  check(visible >= .75 * first.height, 'the controls hide the picture');
}

async function checkLesson({ stops: expected }, nth) {
  await begin(nth);
  for (const { note, caption } of expected) {
    advance(LENGTH);
    check(!playing && $('note').textContent.endsWith(note), `no pause at "${caption}"`);
    check(every('.caption').some(shown => shown.textContent.includes(caption)), `"${caption}" is not shown`);
    checkControls();
    checkLabels();
    if (isSmall) checkPicture();
    $('play').click();
  }
  check($('about').textContent.startsWith(lesson.about), 'the explanation is gone');
  $('help').click();
  check(every('#legend li').length && box($('legend')).height > innerHeight / 2, 'the legend is not shown');
  checkControls();
  $('help').click();
}

function checkKeys() {
  check(playing && press(' ') && !playing && location.hash === '#crash', 'Space does not pause');
  for (const control of every('button, select, input, .events, .node')) {
    control.dispatchEvent(new PointerEvent('pointerdown', { bubbles: true }));
    control.focus();
    const [wasPlaying, node] = [playing, chosen];
    check(press(' ') && playing !== wasPlaying && press('ArrowDown') && chosen !== node, `keys differ after a click on ${control.id}`);
  }
  press('Tab');
  $('power').focus();
  check(!press(' '), 'Space does not activate a button that was reached with Tab');
  const actions = scene.actions.length;
  check(press('w', true) && scene.actions.length === actions, 'a key that is held down repeats its action');
  const tabStops = () => every('.node').filter(node => node.tabIndex === 0);
  check(tabStops().length === 1 && tabStops()[0].matches('.chosen'), 'Tab passes through other nodes than the selected one');
  tabStops()[0].focus();
  press('ArrowDown');
  check(document.activeElement.matches('.chosen'), 'the focus does not follow the selection');
  scene.actions = Array(ACTIONS_MAX).fill([0, 'read', '1']);
  press('w');
  check(location.hash === '#crash' && $('note').textContent.includes('at most'), 'one action too many makes the URL invalid');
}

async function checkGossip() {
  await beginLesson('gossip');
  check($('calls').textContent === 'Update U', 'no button for an update');
  // Just before a node receives the update, that message is in flight.
  jump(after(stops[0].event.at) - 1);
  check(every('.trail').length > 0, 'no update shows its sender');
  jump(after(stops[2].event.at));
  check(every('.node.frozen').length === 1 && every('.node.updated').length === 30, 'the frozen node has lost its colour');
  const names = every('.figure .tag').map(box);
  check(names.every((name, nth) => isInside(name, box(every('.figure svg')[0])) && !(nth && overlap(name, names[nth - 1]))), 'the curves’ names overlap');
}

async function checkSplitVote() {
  await beginLesson('split-vote');
  press('w');
  const [, , timeouts] = scene.actions.findLast(([, name]) => name === 'timeouts');
  check(new Set(timeouts.split('.')).size === scene.nodes, 'an early action leaves equal timeouts for ever');
}

async function openUrl(fragment, state = null) {
  history.replaceState(state, '', `#${fragment}`);
  await start();
}

async function checkNextEvent() {
  await openUrl('show=gossip;nodes=30;at=3000;3000:freeze=9');
  for (let presses = 0; presses < 3; presses++) await nextEvent();
  check($('stages').querySelector('.caption').textContent.includes('declares n9 dead'), '"Next event" stops where the recording ends');
}

async function checkLimit() {
  await beginLesson('phi');
  films[0].limit = 3000000;
  advance(LENGTH);
  check(!playing && $('note').textContent.includes('limit of messages'), 'no notice of the limit');
}

async function checkStoppedNodes() {
  await beginLesson('ring');
  jump(990);
  choose(3);
  check(every('.arc.moved').length > 0, 'the ring of a crashed node is shown');

  await openUrl('show=phi;nodes=3;at=1500;1000:crash=1');
  check(every('.figure svg')[0].textContent.includes("n2's φ for n1"), 'the φ of a crashed node is shown');
}

async function checkLinkMenu() {
  await beginLesson('crash');
  $('link').selectedIndex = 3;
  $('link').dispatchEvent(new Event('change'));
  check($('link').value === '1-4' && !cuts().size, 'selecting a link cuts it');
  $('cut').click();
  check(scene.actions.some(([, name, link]) => name === 'cut' && link === '1-4'), 'the selected link is not cut');
}

async function checkHistory() {
  await beginLesson('crash');
  jump(1000);
  // All frames share the browser's history, so going back would disturb the others.
  let previous;
  history.pushState = (...entry) => { previous = history.state; history.replaceState(...entry); };
  act('read', 2);
  delete history.pushState;
  const [fragment, state] = [location.hash.slice(1), history.state];
  await openUrl('crash', previous);
  check(now === 1000, 'Back restarts the lesson');

  latest = 0; // as after a reload
  await openUrl(fragment, state);
  check(LESSONS[latest].name === 'crash', 'a reload forgets the lesson');
  await openUrl('show=ring;100:get=1');
  check(LESSONS[latest].name === 'ring', 'a link leads back to the lesson of another protocol');
}

/** Runs an action of the user, and waits for the recording that it requests. */
async function perform(action) {
  const original = load, loads = [];
  load = until => loads.push(original(until));
  action();
  load = original;
  await Promise.all(loads);
}

async function checkExport() {
  await beginLesson('crash');
  check(!$('save').disabled, 'a Raft scene cannot be exported');

  const server = filmHere;
  filmHere = () => Promise.reject(new Error('the server does not respond'));
  await perform(DO.split);
  check($('save').disabled, 'Export would save the previous scene');
  jump(0);
  check($('note').textContent.includes('does not respond'), 'the error disappears');

  filmHere = server;
  await load(2000);
  check(!$('save').disabled, 'Export stays disabled');
}

async function checkPauseNotice() {
  await beginLesson('crash');
  await perform(() => act('read', 2));
  advance(LENGTH);
  check($('note').textContent.startsWith('Paused at'), 'no notice of the pause');
  $('when').value = 100;
  $('when').dispatchEvent(new Event('input'));
  check(!$('note').textContent, 'the notice of a pause stays after the slider has moved');
}

async function checkRepeatedCrash() {
  const names = () => scene.actions.map(([, name]) => name).filter(name => name !== 'timeouts').join();
  await beginLesson('crash');
  await perform(() => [1, 2].forEach(detail => $('power').dispatchEvent(new MouseEvent('click', { detail }))));
  check(names() === 'crash', `a double click on Crash records ${names()}`);

  await beginLesson('crash');
  await perform(() => ['c', 'c'].forEach(key => press(key)));
  check(names() === 'crash,restart', `two quick presses of C record ${names()}`);
}

async function checkEncodedUrl() {
  await openUrl(encodeURIComponent('show=phi;nodes=3;1000:crash=1'));
  check(every('.node').length === 3, 'a percent-encoded link is rejected');
}

async function checkAutoplay() {
  await begin(0);
  advance(LENGTH);
  tick(lastFrame + 60000);
  check(!playing, 'a key moment ends without the reader');
  $('autoplay').click();
  tick(lastFrame + 16);
  check(playing, 'autoplay does not continue');
}

async function checkUrls() {
  for (const [fragment, reason] of [['nonsense', 'no lesson "nonsense"'], ['seed=%', 'malformed'], ['nodes=%3Cb%3Ex', '"nodes=<b>x"'],
    ['9:crash=5;nodes=3', '"9:crash=5"']]) {
    await openUrl(fragment);
    check($('note').textContent.includes(reason) && !every('.node').length, 'no error');
    check(every('#stages a').length === LESSONS.length, 'no list of lessons');
    checkControls();
  }
}

addEventListener('load', async () => {
  try {
    await start();
    checkKeys();
    for (const [nth, lesson] of LESSONS.entries()) await checkLesson(lesson, nth);
    await checkGossip();
    await checkSplitVote();
    await checkNextEvent();
    await checkLimit();
    await checkStoppedNodes();
    await checkLinkMenu();
    await checkExport();
    await checkPauseNotice();
    await checkRepeatedCrash();
    await checkEncodedUrl();
    await checkAutoplay();
    await checkUrls();
    await checkHistory();
  } catch (error) {
    problems.add(error.stack);
  }
  parent.postMessage(`${innerWidth}x${innerHeight}: ${[...problems].join('\n') || 'no problems'}`, '*');
});
