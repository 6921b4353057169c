// Package places bounds the calls that are open at a listener whose connections each carry many, as those of HTTP/2 do.
//
// It must not know a protocol.
package places
