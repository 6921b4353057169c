package topology

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/window"
)

// Windows is how event time is divided into windows; see Tumbling, Hopping and Sliding, Daily, Weekly and Monthly, and
// the methods Grace and Retention.
type Windows = window.Windows

// Tumbling returns windows of one size that follow each other without a gap.
func Tumbling(size time.Duration) Windows { return window.Tumbling(size) }

// Hopping returns windows of one size that begin every advance, so that they overlap.
func Hopping(size, advance time.Duration) Windows { return window.Hopping(size, advance) }

// Daily returns windows of one calendar day each in a time zone, which is named as in "Europe/Berlin". A day begins
// with its first instant, midnight as a rule, and is as long as the clocks there make it: 23 or 25 hours where they change.
// A day that the zone skipped has no window. A topic of results has the serde WindowedSerdeFor: the end of a day is not
// written, and WindowedSerde takes all days for equally long.
//
// The rules of zones are files of the machine, which many containers lack, as scratch, distroless and Alpine do: Build
// says so then. Programs that may run there bring them along by
//
//	import _ "time/tzdata"
func Daily(zone string) Windows { return window.Daily(zone) }

// Weekly returns windows of one calendar week each in a time zone; see Daily. Weeks begin on Monday, or on another
// Windows.FirstDay.
func Weekly(zone string) Windows { return window.Weekly(zone) }

// Monthly returns windows of one calendar month each in a time zone; see Daily.
func Monthly(zone string) Windows { return window.Monthly(zone) }

// Windowed is a key in one window: [Start, End).
type Windowed[K any] struct {
	Key        K
	Start, End time.Time
}

// String returns "key@[start, end)" with times in UTC.
func (w Windowed[K]) String() string {
	const layout = "2006-01-02T15:04:05.999Z07:00"
	return fmt.Sprintf("%v@[%s, %s)", w.Key, w.Start.UTC().Format(layout), w.End.UTC().Format(layout))
}

// WindowedSerde returns a serde for keys in windows of one size. It writes the key and 8 bytes of start, in
// milliseconds, as the serializer for time windows of Kafka Streams does; the end is not written.
func WindowedSerde[K any](key serde.Serde[K], size time.Duration) serde.Serde[Windowed[K]] {
	return windowedSerde[K]{key: key, size: size}
}

// WindowedSerdeFor is WindowedSerde for windows of any kind, also for those whose sizes differ: the end follows from
// the start, for days, weeks and months by the rules of their time zone.
func WindowedSerdeFor[K any](key serde.Serde[K], w Windows) serde.Serde[Windowed[K]] {
	of := windowedSerde[K]{key: key, size: w.Size()}
	if w.Calendar() == "" {
		return of
	}
	return &calendarSerde[K]{windowedSerde: of, windows: w, bad: w.Check()}
}

type windowedSerde[K any] struct {
	key  serde.Serde[K]
	size time.Duration
}

// startSize is the size of a window's start behind its key, in bytes.
const startSize = 8

// Append implements serde.Serde.
func (s windowedSerde[K]) Append(dst []byte, info serde.Info, w Windowed[K]) ([]byte, error) {
	dst, err := s.key.Append(dst, info, w.Key)
	if err != nil {
		return dst, err
	}
	return binary.BigEndian.AppendUint64(dst, uint64(w.Start.UnixMilli())), nil
}

// Decode implements serde.Serde.
func (s windowedSerde[K]) Decode(b []byte, info serde.Info) (w Windowed[K], err error) {
	at := len(b) - startSize
	if at < 0 {
		return w, fault.New(fault.InvalidRecord, "key of %d bytes has no window", len(b))
	}
	if w.Key, err = s.key.Decode(b[:at:at], info); err != nil {
		return w, err
	}
	w.Start = time.UnixMilli(int64(binary.BigEndian.Uint64(b[at:])))
	w.End = w.Start.Add(s.size)
	return w, nil
}

// calendarSerde is for windows whose sizes differ.
type calendarSerde[K any] struct {
	windowedSerde[K]
	windows Windows
	bad     error // of windows: no end can be told
}

// Decode implements serde.Serde.
func (s *calendarSerde[K]) Decode(b []byte, info serde.Info) (w Windowed[K], err error) {
	if s.bad != nil {
		return w, s.bad
	}
	if w, err = s.windowedSerde.Decode(b, info); err == nil {
		w.End = time.UnixMilli(s.windows.End(w.Start.UnixMilli()))
	}
	return w, err
}

// sameAs reports whether other writes the same keys in the windows of the same calendar.
func (s *calendarSerde[K]) sameAs(other any) bool {
	o, ok := other.(*calendarSerde[K])
	return ok && sameSerde(s.key, o.key) && s.windows.Calendar() == o.windows.Calendar()
}
