// Playback, lessons and the controls.

const STILL = matchMedia('(prefers-reduced-motion: reduce)');
/** How far "Next event" looks beyond the current time. */
const LOOKAHEAD = 10000;
let stages = [], playing = true;
/** The current lesson, which is undefined once the user has acted, and the position of the latest one. */
let lesson, latest = 0;
/** All events except the minor ones, in order. */
let events = [];
/** The key moments of the lesson: the position of a protocol, an event and a note. */
let stops = [];
/** The key moment at which playback waits, and the real time at which autoplay continues. */
let stop, resumeAt = 0;
/** The kinds of event that the user has seen. Outside lessons, only a new kind is a key moment. */
const seen = new Set();
const kindOf = ({ text }) => text.replace(/\b(n?\d+|[A-Z])\b/g, '');

// ---- Loading.

/** Counts requests, so that the response to an outdated one is ignored. */
let requests = 0, isLoading = false;

/** Returns whether the new recordings are shown. */
async function load(until) {
  const request = ++requests;
  isLoading = true;
  until = Math.min(Math.ceil(until), LENGTH);
  try {
    const loaded = await film(format(`until=${until}`));
    if (request !== requests) return false;
    films = loaded;
    end = Math.min(until, limit());
    now = Math.min(now, end);
    if (!stages.length) build();
    $('save').disabled = !films.some(film => film.plan);
    index();
    show();
    return true;
  } catch (error) {
    if (request !== requests) return false;
    if (stages.length) fail(error.message);
    else reject(error.message);
    return false;
  } finally {
    if (request === requests) isLoading = false;
  }
}

/** Opens the lesson or scene of a URL fragment. */
async function openScene(fragment) {
  const request = ++requests;
  lesson = LESSONS.find(({ name, scene }) => name === fragment || scene === fragment);
  if (lesson) latest = LESSONS.indexOf(lesson);
  [films, stages, stops, events] = [[], [], [], []];
  seen.clear();
  for (const id of ['stages', 'tabs', 'ticks', 'calls']) $(id).replaceChildren();
  $('actions').disabled = $('save').disabled = true;
  pause(false);
  explain();
  let text;
  try {
    text = lesson?.scene ?? decodeURIComponent(fragment);
    if (!text.includes('=')) throw new Error(`there is no lesson "${text}"`);
    if (!lesson) await film(`${text};until=0`); // the server validates it
  } catch (error) {
    if (request === requests) reject(error instanceof URIError ? 'the URL is malformed' : error.message);
    return;
  }
  if (request !== requests) return;
  scene = parse(text);
  if (!lesson) latest = history.state?.latest ?? lessonAbout(scene);
  now = history.state?.leftAt ?? scene.at;
  chosen = Number(scene.actions.find(([, name]) => name === 'get')?.[2] ?? 1); // each cache has its own ring
  await load(Math.max(now, ...scene.actions.map(([at]) => at)) + 2000);
}

/** The position of the first lesson with the same protocols, or else with the first of them. */
function lessonAbout({ show }) {
  const shown = LESSONS.map(lesson => parse(lesson.scene).show);
  if (shown.includes(show)) return shown.indexOf(show);
  return shown.findIndex(protocols => protocols.split(',').includes(show.split(',')[0]));
}

function fail(reason) {
  pause();
  setNote(`Error: ${reason}.`, 'error');
}

function reject(reason) {
  fail(reason);
  const links = LESSONS.map(({ name, title }) => write('li', {}, write('a', { href: `#${name}` }, title)));
  $('about').textContent = 'This URL cannot be opened. Choose a lesson:';
  $('stages').replaceChildren(write('ul', {}, ...links));
}

function explain() {
  $('lesson').value = String(LESSONS.indexOf(lesson));
  $('about').replaceChildren(...lesson
    ? [lesson.about, write('span', { className: 'promise' }, ` See docs/lessons/${lesson.page}.`)]
    : ['Your own scene. Send requests and inject faults; the browser’s Back button undoes your last action.']);
  $('go').textContent = lesson ? 'Replay' : 'Back to the lesson';
  $('go').className = '';
  setNote('');
}

function build() {
  stages = films.map((_, nth) => new Stage(nth));
  $('stages').replaceChildren(...stages.map(stage => stage.section));
  const tab = ({ title }, nth) => write('button', { onclick: () => showTab(nth) }, title.split(':')[0]);
  $('tabs').replaceChildren(...films.length > 1 ? films.map(tab) : []);
  showTab(0);
  $('calls').replaceChildren(...calls().map(call => write('button', { onclick: () => act(call, chosen) },
    `${call[0].toUpperCase()}${call.slice(1)} `, write('kbd', {}, callOfKey(call[0]) === call ? call[0].toUpperCase() : ''))));
  $('who').replaceChildren(...all().map(id => write('option', { value: id }, `n${id}`)));
  $('actions').disabled = false;
}

/** Finds the events and key moments of new recordings, and marks them on the timeline. */
function index() {
  events = films.flatMap(film => film.news).filter(({ kind }) => kind !== 'small').sort((a, b) => a.at - b.at);
  stops = [];
  for (const { protocol, caption, note } of lesson?.stops ?? []) {
    const since = stops.at(-1)?.event.at ?? -1;
    const event = films[protocol].news.find(({ at, text }) => at > since && text.includes(caption));
    if (event) stops.push({ protocol, event, note });
  }
  $('when').max = end;
  const mark = (at, className) => write('i', { className, style: `left: ${100 * at / end}%` });
  $('ticks').replaceChildren(...events.map(({ at }) => mark(at / 1000, '')),
    ...scene.actions.filter(([at]) => at <= end).map(([at]) => mark(at, 'action')),
    ...stops.map(({ event }) => mark(event.at / 1000, 'key')));
}

// ---- Showing the current time.

function show() {
  if (!films.length) return;
  const cut = cuts();
  stages.forEach(stage => stage.show(cut, stop?.event));
  $('when').value = now;
  $('when').ariaValueText = $('clock').textContent = `${Math.floor(now)} ms`;
  $('who').value = chosen;
  $('power').firstChild.data = { down: 'Restart ', frozen: 'Resume ' }[lookOf(films[0].nodes[chosen - 1]).role] ?? 'Crash ';
  showLinkMenu(cut);
  if (lesson) showLesson();
}

/** The note of the latest key moment stays until the next one. */
function showLesson() {
  const count = stops.findLastIndex(({ event }) => after(event.at) <= now) + 1, isOver = count === stops.length;
  const note = count ? [write('b', {}, `${count}/${stops.length} `), stops[count - 1].note] : ['The lesson pauses at each key moment.'];
  $('note').replaceChildren(...note);
  $('note').className = count && now === after(stops[count - 1].event.at) ? 'key' : '';
  $('go').textContent = isOver ? 'Next lesson' : 'Replay';
  $('go').className = isOver ? 'main' : '';
}

function setNote(words, style = '') {
  $('note').textContent = words;
  $('note').className = style;
  if (style) announce(words);
}

/** A phone shows one protocol at a time. */
function showTab(shown) {
  stages.forEach(({ section }, nth) => section.classList.toggle('shown', nth === shown));
  [...$('tabs').children].forEach((tab, nth) => tab.setAttribute('aria-pressed', nth === shown));
}

/** The links of the selected node, as an alternative to clicking a line. */
function showLinkMenu(cut) {
  const options = [['', 'Link…'], ...all().filter(id => id !== chosen).map(id => [pair(id, chosen), `${chosen}–${id}`])];
  if ($('link').dataset.text !== options.join()) {
    $('link').dataset.text = options.join();
    $('link').replaceChildren(...options.map(([value, name]) => write('option', { value }, name)));
  }

  $('cut').disabled = !$('link').value;
  $('cut').firstChild.data = cut.has($('link').value) ? 'Restore' : 'Cut';
}

/** What a screen reader says next, and the real time at which it has finished the previous text. */
let unsaid = '', speakAt = 0;
function announce(words) { unsaid = words; }
function speak(at) {
  if (!unsaid || at < speakAt) return;
  speakAt = at + 1000 + 50 * unsaid.length;
  $('said').textContent = unsaid;
  unsaid = '';
}

// ---- Time.

let lastFrame = 0;
function frame(at) {
  tick(at);
  requestAnimationFrame(frame);
}

/** Does what is due at this real time. */
function tick(at) {
  const passed = Math.min(at - lastFrame, 100);
  lastFrame = at;
  if (stop && $('autoplay').checked && at > resumeAt) pause(false);
  if (playing && films.length) {
    const isBusy = films.some(({ news }) => news.some(({ at }) => Math.abs(after(at) - now) < 30));
    advance(passed * $('speed').value / 1000 * ($('hurry').checked && !isBusy ? 8 : 1));
  }
  speak(at);
}

/** Plays this much simulated time, or up to the next key moment. */
function advance(span) {
  let to = Math.min(now + span, end);
  const isDue = ({ at }) => now < after(at) && after(at) <= to;
  const reached = lesson ? stops.find(({ event }) => isDue(event)) : firstOfItsKind(events.filter(isDue));
  if (reached) to = after(reached.event.at);
  const due = events.filter(isDue);
  due.forEach(event => seen.add(kindOf(event)));
  now = to;
  if (reached) wait(reached);
  else if (due.length || !STILL.matches) show(); // with reduced motion, one picture per event
  if (now > end - 1000 && end < limit() && !isLoading) load(end + 3000);
  if (now >= limit() && !isLoading) stopAtLimit();
}

function stopAtLimit() {
  pause();
  const reason = limit() < LENGTH ? 'The recording has reached its limit of messages' : 'A scene lasts at most a minute';
  setNote(`${reason}. Rewind, or start another scene.`, 'key');
}

/** The user's own actions need no pause. */
function firstOfItsKind(due) {
  const event = due.find(event => !seen.has(kindOf(event)) && !scene.actions.some(([at]) => at * 1000 === event.at));
  return event && { protocol: films.findIndex(({ news }) => news.includes(event)), event, note: '' };
}

function wait(reached) {
  pause();
  stop = reached;
  const words = `${stop.event.text} ${stop.note}`;
  resumeAt = lastFrame + 1000 + 45 * words.length;
  $('play').textContent = 'Continue';
  $('play').className = 'main';
  showTab(stop.protocol);
  show();
  if (!lesson) setNote('Paused at a new kind of event. Continue, or turn on Autoplay.');
  announce(words);
}

function pause(pauses = true) {
  playing = !pauses;
  stop = undefined;
  $('play').textContent = playing ? 'Pause' : 'Play';
  $('play').className = '';
  if (playing && !lesson && films.length) setNote('');
}

function jump(to) {
  pause();
  if (!lesson && $('note').className !== 'error') setNote(''); // it was about the previous time
  now = Math.max(0, Math.min(to, end));
  speakAt = 0;
  const reached = stops.find(({ event }) => after(event.at) === now);
  if (reached && !$('autoplay').checked) wait(reached);
  else show();
}

const eventTimes = () => [...events, ...stops.map(({ event }) => event)].map(({ at }) => after(at)).sort((a, b) => a - b);
const nextEventTime = () => eventTimes().find(at => now < at && at <= end);

function previousEvent() {
  jump(eventTimes().findLast(at => at < now) ?? 0);
}

/** Whether "Next event" waits for a longer recording. A key that is held down must not request more of them. */
let isLookingAhead = false;

async function nextEvent() {
  if (isLookingAhead || !films.length) return;
  pause();
  if (nextEventTime() === undefined) {
    isLookingAhead = true;
    const isLoaded = await load(now + LOOKAHEAD);
    isLookingAhead = false;
    if (!isLoaded) return;
  }

  const [from, next] = [now, nextEventTime()];
  jump(next ?? end);
  if (now >= limit()) stopAtLimit();
  else if (next === undefined) setNote(`Nothing has happened for ${Math.round(now - from)} ms.`, 'key');
}

// ---- The user's actions.

/** Adds an action at the current time, and removes the later ones. Later timeouts stay, because they may end a tie. */
function act(name, value) {
  if (now >= limit()) { stopAtLimit(); return; }
  const at = Math.ceil(now), kept = scene.actions.filter(([time, name]) => time <= at || name === 'timeouts');
  if (kept.length >= ACTIONS_MAX) { fail(`a scene has at most ${ACTIONS_MAX} actions. Rewind, or start another one`); return; }
  scene.actions = [...kept, [at, name, String(value)]];
  branch();
}

/** Continues from this time as the user's own scene, which gets an entry in the browser's history. */
function branch(from = now) {
  history.replaceState({ latest, leftAt: now }, ''); // where the browser's Back button returns to
  [lesson, stops] = [undefined, []];
  now = end = from; // the rest of the recording is outdated
  $('save').disabled = true; // and so is its fault schedule
  explain();
  history.pushState({ latest }, '', `#${format(`at=${Math.floor(now)}`)}`);
  pause(false);
  load(now + 2000);
}

const toggle = link => act(cuts().has(link) ? 'heal' : 'cut', link);
const cutOff = few => few.length < scene.nodes && act('cut', `${few.join('.')}-${all().filter(id => !few.includes(id)).join('.')}`);

function choose(id) {
  chosen = id;
  show();
  document.activeElement.closest('.network')?.querySelector('.chosen').focus();
}

function begin(nth) {
  history.pushState(null, '', `#${LESSONS[nth].name}`);
  return openScene(LESSONS[nth].name);
}

function toggleLegend(opens = $('legend').hidden) {
  $('legend').hidden = !opens;
  $('help').setAttribute('aria-expanded', opens);
  document.querySelector('main').inert = opens;
}

/** Downloads a fault schedule for the simulator. */
function save() {
  const { machine, text } = films.find(film => film.plan).plan;
  const file = URL.createObjectURL(new Blob([text], { type: 'text/plain' }));
  write('a', { href: file, download: 'scene.plan' }).click();
  URL.revokeObjectURL(file);
  pause();
  const command = `quorate sim ${machine} --plan scene.plan --html run.html`;
  setNote(`A replay has the same requests and faults, but other nodes may lead. Run: ${command}`, 'key');
}

const DO = {
  crash: () => act(isStopped(chosen) ? 'restart' : 'crash', chosen),
  freeze: () => act('freeze', chosen),
  isolate: () => cutOff([chosen]),
  link: () => toggle($('link').value),
  split: () => cutOff(all().slice(0, Math.max(1, Math.floor((scene.nodes - 1) / 2)))),
  heal: () => act('heal', `${all().join('.')}-${all().join('.')}`),
  seed: () => { Object.assign(scene, { seed: Math.floor(Math.random() * 1e6), actions: [] }); branch(0); },
};
const turn = by => choose((chosen - 1 + by + scene.nodes) % scene.nodes + 1);
const faster = by => { $('speed').selectedIndex = Math.max(0, Math.min($('speed').selectedIndex + by, $('speed').length - 1)); };
const KEYS = {
  c: DO.crash, f: DO.freeze, x: DO.isolate, s: DO.split, m: DO.heal, t: DO.seed, l: () => toggleLegend(),
  ' ': () => pause(playing), ArrowLeft: previousEvent, ArrowRight: nextEvent,
  ArrowUp: () => turn(-1), ArrowDown: () => turn(1), '+': () => faster(1), '-': () => faster(-1),
};

/** Whether the focus was moved with Tab. A click moves it too, but must not change what the keys do. */
let hasTabbed = false;

function shortcut({ key, target, ctrlKey, metaKey, altKey }) {
  if (key === 'Escape') return () => toggleLegend(false);
  const isControlKey = target.matches('select') || (key === ' ' && target.matches('button, input'))
    || (key.startsWith('Arrow') && target.matches('ol, [type=range], #legend *'));
  if (!$('keys').checked || !films.length || ctrlKey || metaKey || altKey || (hasTabbed && isControlKey)) return undefined;
  if (Number(key) >= 1 && Number(key) <= scene.nodes) return () => choose(Number(key));
  const name = key.length === 1 ? key.toLowerCase() : key, call = callOfKey(name);
  return call ? () => act(call, chosen) : KEYS[name];
}

document.addEventListener('pointerdown', () => { hasTabbed = false; });
document.addEventListener('keydown', event => {
  hasTabbed ||= event.key === 'Tab';
  const run = shortcut(event);
  if (!run) return;
  event.preventDefault();
  if (!event.repeat || event.key.startsWith('Arrow')) run();
});
// Some browsers click the focused button when Space is released.
document.addEventListener('keyup', event => { if (event.key === ' ' && shortcut(event)) event.preventDefault(); });

// The second click of a double click would repeat a fault, or end it.
for (const button of document.querySelectorAll('[data-do]')) {
  button.addEventListener('click', ({ detail: clicks }) => { if (clicks <= 1) DO[button.dataset.do](); });
}
$('play').addEventListener('click', () => pause(playing));
$('back').addEventListener('click', previousEvent);
$('next').addEventListener('click', nextEvent);
$('when').addEventListener('input', () => jump(Number($('when').value)));
$('who').addEventListener('change', () => choose(Number($('who').value)));
$('link').addEventListener('change', show);
$('save').addEventListener('click', save);
$('help').addEventListener('click', () => toggleLegend());
$('lesson').addEventListener('change', () => begin($('lesson').value));
$('go').addEventListener('click', () => begin((latest + ($('go').className === 'main' ? 1 : 0)) % LESSONS.length));
PHONE.addEventListener('change', show);

$('lesson').append(write('option', { value: -1, hidden: true }, 'Your own scene'),
  ...LESSONS.map(({ title }, nth) => write('option', { value: nth }, title)));
drawLegend();
const start = () => openScene(location.hash.slice(1) || LESSONS[0].name);
addEventListener('popstate', start);
start();
requestAnimationFrame(frame);
