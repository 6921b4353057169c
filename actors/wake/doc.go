// Package wake activates coordinators that receive no requests but have timeouts to enforce: those of groups and of transactional
// ids.
//
//	a term begins → waker → Find: the names with a running timeout → Wake each
//	periodically → sweeper → Aged: the names with expired state → Expire each
//
// Invariants: a waker retries each name until it is active or the term ends; one sweep runs at a time.
//
// It must not know what the names mean, or block.
package wake
