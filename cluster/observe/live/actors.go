package live

import (
	"cmp"
	"slices"
)

// MaxActors is how many actors of one node are listed.
const MaxActors = 25_000

// Actors lists the actors of one node. Its JSON keys are stable, and its lists are never null.
type Actors struct {
	Member   int64   `json:"member"`
	Error    string  `json:"error,omitempty"` // why the node has not reported
	Kinds    []Kind  `json:"kinds"`           // ascending
	Actors   []Actor `json:"actors"`          // ascending by kind and name
	Unlisted int     `json:"unlisted"`
}

// Kind sums up all actors of a kind. Received and Restarts count from the node's start, and include stopped actors.
type Kind struct {
	Kind     string `json:"kind"`
	Count    int    `json:"count"`
	Received int64  `json:"received"`
	Restarts int64  `json:"restarts"`
	Mailbox  int    `json:"mailbox"`
}

// Actor is a running actor.
type Actor struct {
	Kind     string `json:"kind"`
	Name     string `json:"name"`
	Role     string `json:"role,omitempty"` // of a replica: "leader" or "follower"
	Mailbox  int    `json:"mailbox"`
	Restarts int    `json:"restarts"`
	SinceMs  int64  `json:"since_ms"`
}

// ListActors sums up actors by kind, and lists at most limit of them: first those that have crashed or have queued messages, then
// those of rare kinds. totals supplies Received and Restarts. It takes ownership of all.
func ListActors(member int64, all []Actor, totals map[string]Kind, limit int) Actors {
	kinds, restarts := map[string]Kind{}, map[string]int64{}
	for _, a := range all {
		k := kinds[a.Kind]
		k.Count, k.Mailbox = k.Count+1, k.Mailbox+a.Mailbox
		kinds[a.Kind], restarts[a.Kind] = k, restarts[a.Kind]+int64(a.Restarts)
	}
	for name, total := range totals {
		k := kinds[name]
		k.Received, k.Restarts = total.Received, total.Restarts
		kinds[name] = k
	}
	out := Actors{Member: member, Kinds: []Kind{}, Actors: []Actor{}, Unlisted: max(0, len(all)-limit)}
	for name, k := range kinds {
		k.Kind, k.Restarts = name, max(k.Restarts, restarts[name])
		out.Kinds = append(out.Kinds, k)
	}
	slices.SortFunc(out.Kinds, func(a, b Kind) int { return cmp.Compare(a.Kind, b.Kind) })
	if len(all) > limit {
		slices.SortFunc(all, func(a, b Actor) int {
			return cmp.Or(b.Restarts-a.Restarts, b.Mailbox-a.Mailbox, kinds[a.Kind].Count-kinds[b.Kind].Count, byName(a, b))
		})
		all = all[:limit]
	}
	slices.SortFunc(all, byName)
	if len(all) > 0 {
		out.Actors = all
	}
	return out
}

// byName sorts "orders/2" before "orders/10".
func byName(a, b Actor) int {
	if c := cmp.Compare(a.Kind, b.Kind); c != 0 {
		return c
	}
	x, y := stem(a.Name), stem(b.Name)
	return cmp.Or(cmp.Compare(x, y), len(a.Name)-len(b.Name), cmp.Compare(a.Name, b.Name))
}

// stem is a name without the digits at its end.
func stem(name string) string {
	for len(name) > 0 && name[len(name)-1] >= '0' && name[len(name)-1] <= '9' {
		name = name[:len(name)-1]
	}
	return name
}
