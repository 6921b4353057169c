// Package grouptable is the hash table of the operators that keep groups in memory.
//
// With many groups, a look-up costs mostly its cache misses. So the slots are small and have no pointers, a group's state follows the
// reference to its key, and neither is an allocation of its own.
//
// It must not count memory against any limit; its callers do.
package grouptable
