package budget

import "testing"

// Goal: small requests that wait keep out nobody, however many they are, and are still reported. Method: more of them than the pool
// holds; the control is the same number of slightly larger ones.
func TestAllowancesCannotFillThePool(t *testing.T) {
	for size, fits := range map[int64]bool{Allowance: true, Allowance + 1: false} {
		p, polls := NewPool(48<<20), make([]*Account, 4000)
		for i := range polls {
			polls[i] = p.Account("poller")
			polls[i].Force(size)
		}
		if u, want := p.Usage(1), size*int64(len(polls)); u.Used != want || u.Holders[0].Bytes != want {
			t.Errorf("%+v, want %d bytes", u, want)
		}
		for _, client := range []string{"poller", "other"} {
			for _, write := range []int64{1 << 20, 30 << 20} {
				a := p.Account(client)
				if a.TakeNow(write) != fits {
					t.Errorf("beside polls of %d bytes, a write of %d by %s is admitted: %v", size, write, client, !fits)
				}
				a.Release()
			}
		}
		for _, a := range polls {
			a.Release()
		}
		if u := p.Usage(1); u.Used != 0 || len(u.Holders) != 0 {
			t.Errorf("at the end: %+v", u)
		}
	}
}
