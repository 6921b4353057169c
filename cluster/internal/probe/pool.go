package probe

import (
	"context"
	"fmt"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
)

// poolSubject is a share of the node's memory for which requests wait.
type poolSubject struct {
	name   string
	pool   *budget.Pool
	queues [budget.Queues]starvation
}

// AddPool watches a pool, which has the name of what it holds, such as "requests".
func (p *Prober) AddPool(name string, pool *budget.Pool) {
	// The subject counts the rounds itself, because they must be those of one queue.
	p.subjects = append(p.subjects, &watched{
		Status: Status{Name: "memory/" + name}, subject: &poolSubject{name: name, pool: pool}, patience: 1,
	})
}

func (s *poolSubject) check(context.Context) (Problem, bool) {
	longest := 0
	for i, q := range s.pool.Progress() {
		longest = max(longest, s.queues[i].step(q))
	}
	if longest < poolRounds {
		return Problem{}, false
	}
	u := s.pool.Usage(1)
	cause := fmt.Sprintf("clients wait for the memory for %s (%d MiB), and none of them gets any", s.name, u.Limit>>20)
	if len(u.Holders) > 0 {
		cause += fmt.Sprintf(": %s holds the most, %d MiB", u.Holders[0].Client, u.Holders[0].Bytes>>20)
	}
	return Problem{Cause: cause, Remedy: "stop that client, or give the node more memory"}, false
}
