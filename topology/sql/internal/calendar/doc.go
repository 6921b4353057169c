// Package calendar has intervals and time zones as PostgreSQL defines them. Intervals have microseconds.
//
// An instant is milliseconds since 1970 in UTC. A local time is the instant at which a clock in UTC shows the same. A nil zone is UTC.
//
// The package must not read the clock or use the machine's own zone, since all nodes must agree.
package calendar
