
// Plays the runs of the picture. Whatever has `data-when` is there in the runs and seconds that it
// lists: `3` is all of run 3, `3:10:25` its seconds 10 to 24. This script only shows and hides.
for (const player of document.querySelectorAll(".player")) {
  const one = (selector) => player.querySelector(selector);
  const [choice, slider, play] = [one("select"), one("input"), one(".play")];
  const timed = Array.from(player.querySelectorAll("[data-when]"), (element) => ({
    element, all: element.dataset.when.split(" ").map((span) => span.split(":").map(Number)),
  }));
  const TICK_MS = 100, TICKS = 300;
  let length = 0, changes = [], shares = [], cursors = [], timer = null;

  const show = (wanted) => {
    const second = Math.max(0, Math.min(length, wanted));
    for (const { element, spans } of timed) {
      const hidden = !spans.some(([, from = 0, to = Infinity]) => from <= second && second < to);
      if (element.hidden !== hidden) element.hidden = hidden;
    }
    for (const { element, steps } of shares) {
      const share = steps.findLast(([from]) => Number(from) <= second)?.[1] ?? "";
      element.textContent = share === "" ? "no requests" : `${share}%`;
      element.className = share === "" ? "unsure" : share === "100" ? "works" : share >= 90 ? "waits" : "lost";
    }
    for (const cursor of cursors) for (const end of ["x1", "x2"]) cursor.setAttribute(end, second);
    const [minutes, seconds] = [Math.floor(second / 60), second % 60];
    one(".clock b").textContent = `${minutes}:${String(seconds).padStart(2, "0")}`;
    slider.value = second;
    slider.setAttribute("aria-valuetext", `${minutes} min ${seconds} s`);
  };
  const pause = () => {
    clearInterval(timer);
    timer = null;
    play.textContent = "Play";
  };
  const choose = () => {
    pause();
    const run = Number(choice.value), { dataset } = choice.selectedOptions[0];
    slider.max = length = Number(dataset.length);
    for (const item of timed) item.spans = item.all.filter(([of]) => of === run);
    const edges = timed.flatMap(({ spans }) => spans.flatMap((span) => span.slice(1)));
    changes = [...new Set([0, length, ...edges])].filter((at) => at <= length).sort((a, b) => a - b);
    shares = Array.from(player.querySelectorAll(`.users[data-when="${run}"] dd`), (element) => ({
      element, steps: element.dataset.steps.split(" ").map((step) => step.split(":")),
    }));
    cursors = player.querySelectorAll(`.axis[data-when="${run}"] .cursor`);
    show(Number(dataset.first));
  };
  const now = () => slider.valueAsNumber;
  const next = () => changes.find((at) => at > now()) ?? length;
  const go = (second) => {
    pause();
    show(second);
  };

  choice.addEventListener("change", choose);
  slider.addEventListener("input", () => go(now()));
  one(".later").addEventListener("click", () => go(next()));
  one(".earlier").addEventListener("click", () => go(changes.findLast((at) => at < now()) ?? 0));
  // It begins anew unless it was moved by hand, and leaves out no change.
  play.addEventListener("click", () => {
    if (timer !== null) return pause();
    if (now() === length || now() === Number(choice.selectedOptions[0].dataset.first)) show(0);
    play.textContent = "Pause";
    timer = setInterval(() => {
      show(Math.min(next(), now() + Math.ceil(length / TICKS)));
      if (now() === length) pause();
    }, TICK_MS);
  });
  for (const button of document.querySelectorAll(".played .show")) {
    button.addEventListener("click", () => {
      choice.value = button.value;
      choose();
      choice.focus({ preventScroll: true });
      player.scrollIntoView();
    });
  }
  for (const control of document.querySelectorAll(".scripted")) control.hidden = false;
  choose();
}
