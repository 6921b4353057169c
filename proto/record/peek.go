package record

// PeekKeys appends the keys of up to most records that Next will return, and leaves the reader where it is. It skips null keys, and
// stops early at a damaged record or at the end of what is decompressed. The keys alias the reader's bytes.
//
// Unstable: tasks use it to prefetch the rows of those keys.
func (r *Reader) PeekKeys(dst [][]byte, most int) [][]byte {
	rest := r.rest
	for range min(most, int(r.left)) {
		size, after, ok := varint(rest)
		if !ok || size < minRecordBytes-1 || size > int64(len(after)) {
			break
		}
		rest = after[size:]
		_, body, hasTime := varint(after[1:size]) // byte 0 is the attributes
		_, body, hasOffset := varint(body)
		key, _, hasKey := sized(body)
		if !hasTime || !hasOffset || !hasKey {
			break
		}
		if key != nil {
			dst = append(dst, key)
		}
	}
	return dst
}
