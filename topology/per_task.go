package topology

// TryMapValuesPerTask is TryMapValues with one function for each task, which can therefore keep buffers.
//
// Unstable: it is for the planner of SQL.
func TryMapValuesPerTask[K, V any](s Stream[K, V], create func() func(V) (V, error)) Stream[K, V] {
	n := s.operator("tryMapValues", nil)
	s.b.needs(n, create)
	return derive(s, n, s.key, nil, func(in *instance, next flow[K, V]) flow[K, V] {
		f, out := create(), new(Record[K, V])
		return func(r *Record[K, V]) (err error) {
			if keepKey(out, r); !r.NullValue {
				if out.Value, err = f(r.Value); err != nil {
					return in.rt.Refuse(StageProcess, n.Node, err)
				}
			}
			return next(out)
		}
	})
}
