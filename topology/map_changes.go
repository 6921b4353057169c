package topology

// MapChanges returns a stream with one record for each change of a table. f gets the row before and after the change.
func MapChanges[K, V, W any](t Table[K, V], f func(k K, before, after Opt[V]) W, opts ...Option) Stream[K, W] {
	n := t.operator("toStream", opts, 0)
	t.b.needs(n, f)
	t.wantOld()
	s := Stream[K, W]{&stream[K, W]{b: t.b, from: n, key: t.key}}
	t.attach(n, func(in *instance) tableFlow[K, V] {
		next := s.flow(in)
		var out Record[K, W]
		return func(c *change[K, V]) error {
			out.Key, out.Value, out.Meta = c.Key, f(c.Key, Opt[V]{c.Old, c.HasOld}, Opt[V]{c.New, c.HasNew}), c.Meta
			return next(&out)
		}
	})
	return s
}
