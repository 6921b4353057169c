// Package micros finds and changes the times within types and values, at any depth. A time is a TIME, a TIMESTAMP or an INTERVAL.
//
// It must not decide which precision a query or a column has.
package micros
