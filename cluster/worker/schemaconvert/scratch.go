package schemaconvert

// maxScratch bounds the values that an encoder keeps between records.
const maxScratch = 32

// scratch holds the intermediate values of an encoder for reuse. Allocating them for each record costs more than encoding them.
type scratch[T any] struct {
	values []T
	used   int
}

// take returns a value that is not in use. It calls create if there is none.
func (s *scratch[T]) take(create func() T) T {
	if s.used == maxScratch {
		return create()
	}
	if s.used == len(s.values) {
		s.values = append(s.values, create())
	}
	s.used++
	return s.values[s.used-1]
}

// release makes all values available again. reset must drop their references to the record.
func (s *scratch[T]) release(reset func(T)) {
	for _, v := range s.values[:s.used] {
		reset(v)
	}
	s.used = 0
}
