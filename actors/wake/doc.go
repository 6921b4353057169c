// Package wake begins the lives of coordinators that nobody asks for: those of groups, and those of transactional ids.
//
//	a term begins → waker → Find: who has to watch the time? → Wake each
//	now and then → sweeper → Aged: who has something old? → Expire each
//
// Invariants: a waker tries each name until it is awake or the term is over; one sweep runs at a time.
//
// It must not know what the names stand for, and never block.
package wake
