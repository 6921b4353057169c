package live

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/app"
)

// addWorkers adds the state, CPU and memory of workers to their applications, and their problems to the health notes. It
// returns those applications.
func addWorkers(is *State, reporting []*rates) map[string]app.NodeWorkers {
	sums := map[string]app.NodeWorkers{}
	for _, r := range reporting {
		for _, part := range r.part.Workers {
			sums[part.App] = sums[part.App].Plus(part)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(sums)) {
		sum := sums[name]
		a, known := is.Apps[name]
		state := sum.State(a.State)
		if !known {
			a = newApp()
		}
		a.State = state
		for _, w := range sum.Connected {
			a.CPU, a.MemoryBytes = add(a.CPU, w.CPUCores), a.MemoryBytes+w.MemoryBytes
		}
		is.Apps[name] = a
		if problem := sum.Problem(); problem != "" {
			is.Health.Notes = append(is.Health.Notes, "application "+name+": "+problem)
		}
	}
	return sums
}

// addBlockedActors counts the blocked actors of all applications, and adds the state and the note of those without workers. It returns
// the applications that have blocked actors, and serve their others.
func addBlockedActors(is *State, reporting []*rates, ofWorkers map[string]app.NodeWorkers) (onlyBlocked map[string]bool) {
	sums := map[string]int64{}
	for _, r := range reporting {
		for _, part := range r.part.Apps {
			if part.BlockedActors > 0 {
				sums[part.Name] += part.BlockedActors
			}
		}
	}
	onlyBlocked = map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(sums)) {
		a := is.Apps[name]
		a.BlockedActors = sums[name]
		if workers, hasWorkers := ofWorkers[name]; hasWorkers {
			onlyBlocked[name] = a.Failed == 0 && workers.Served && !workers.Paused && workers.Error == ""
		} else {
			onlyBlocked[name] = a.Failed == 0 && a.State == appRunning
			if a.State == appRunning {
				a.State = app.Failed
			}
			is.Health.Notes = append(is.Health.Notes, "application "+name+": "+app.BlockedText(a.BlockedActors))
		}
		is.Apps[name] = a
	}
	return onlyBlocked
}
