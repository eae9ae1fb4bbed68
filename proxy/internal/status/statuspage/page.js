
"use strict";
(() => {
	const live = document.getElementById("live"), pause = document.getElementById("pause");
	const shown = {};
	// Without a name and password that the address of the page may have: fetch
	// refuses those.
	const place = new URL("live", location.origin + location.pathname);
	let paused = false, busy = false;

	// What was unfolded stays so, and who works with the keyboard stays there.
	function put(part, html) {
		const open = [...part.querySelectorAll("details[open]")].map(d => d.id);
		const at = part.contains(document.activeElement) ? document.activeElement.id : "";
		// A browser would otherwise break the line after a flag's dashes.
		part.innerHTML = html.replace(/ (--[a-z][a-z-]*)/g, " <kbd>$1</kbd>");
		for (const id of open) document.getElementById(id)?.setAttribute("open", "");
		if (at) document.getElementById(at)?.focus({ preventScroll: true });
	}

	function show(state) {
		for (const [id, html] of Object.entries(state.html)) {
			if (shown[id] !== html) {
				shown[id] = html;
				put(document.getElementById(id), html);
			}
		}
		document.title = state.title;
		live.textContent = (paused ? "Paused, as of " : "Live, as of ") + state.now + " UTC";
		live.parentElement.classList.remove("stale");
	}

	async function update() {
		if (busy || paused || document.hidden) return;
		busy = true;
		try {
			const answer = await fetch(place, { cache: "no-store", signal: AbortSignal.timeout(5000) });
			if (!answer.ok) throw new Error("status " + answer.status);
			show(await answer.json());
		} catch (error) {
			live.textContent = "The proxy is unreachable; this page is stale. (" + error.message + ")";
			live.parentElement.classList.add("stale");
			document.title = "UNREACHABLE · redlock-proxy";
		}
		busy = false;
	}

	pause.hidden = false;
	pause.addEventListener("click", () => {
		paused = !paused;
		pause.textContent = paused ? "Resume" : "Pause";
		live.textContent = live.textContent.replace(paused ? "Live" : "Paused", paused ? "Paused" : "Live");
		update();
	});
	document.addEventListener("visibilitychange", update);
	setInterval(update, 1000);
	update();
})();
