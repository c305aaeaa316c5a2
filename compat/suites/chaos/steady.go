package chaos

import "slices"

// The kinds of faults in a world with a steady broker. The others would end every process.
var (
	keepsProcesses = []string{"pause", "isolate", "pair", "halves", "flap"}
	hitsTheChosen  = []string{"kill", "stop", "lose", "restore", "full"}
)

// nextFault draws a fault and does it. A steady broker is cut off and paused, but its process never ends.
func (w *world) nextFault() fault {
	k := pick(w.rng, kinds)
	if w.steady == 0 || slices.Contains(keepsProcesses, k.name) {
		return k.do(w)
	}
	if !slices.Contains(hitsTheChosen, k.name) {
		return w.nextFault()
	}

	w.spared = w.steady
	defer func() { w.spared = 0 }()
	return k.do(w)
}

// extraSettings are those of the test for a place.
func (w *world) extraSettings(place int) []string {
	if place != w.steady {
		return w.settings
	}
	return append(slices.Clone(w.settings), "sluice.http.listeners="+w.steadyHTTP)
}

// extraEnv makes the heap profiles of the steady broker fine enough to explain a growth of 100 KiB.
func (w *world) extraEnv(place int) []string {
	if place != w.steady {
		return nil
	}
	return []string{"GODEBUG=memprofilerate=4096"}
}
