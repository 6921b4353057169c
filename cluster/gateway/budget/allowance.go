package budget

// Accounts within their Allowance never wait and are never cut off, so thousands of them could fill a pool for as long as their client
// likes. What they hold therefore counts only up to an eighth of the pool. The listeners' limits of connections and calls bound the rest.
//
// Example, with a pool of 48 MiB: 3,000 long polls hold 15 KiB each. They count as 6 MiB, and writes go on.

// allowances is the sum of the accounts that are within their Allowance, in bytes.
type allowances struct{ held, uncounted int64 }

// update notes that an account's bytes have changed, and returns by how much that changes what counts in a pool of limit bytes.
func (s *allowances) update(before, after, limit int64) int64 {
	if before <= Allowance {
		s.held -= before
	}
	if after <= Allowance {
		s.held += after
	}
	const leastCounted = 1 << 20
	was := s.uncounted
	s.uncounted = max(0, s.held-max(limit/8, leastCounted))
	return after - before - (s.uncounted - was)
}
