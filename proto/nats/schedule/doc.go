// Package schedule reads the headers of a JetStream message schedule, and computes when it is due.
//
//	Nats-Schedule: @at 2030-01-01T00:00:00Z    once
//	Nats-Schedule: @every 5m                   at an interval of a second or more
//	Nats-Schedule: 0 30 9 * * mon-fri          by cron, with seconds; also @hourly, @daily, @weekly, @monthly and @yearly
//
// It is pure: the caller provides the time and the time zones.
package schedule
