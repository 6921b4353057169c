package encrypted

// An object is a header and at least one chunk, as in the STREAM construction:
//
//	header = "MSEN" version:4 keyID:8 salt:32 crc:4
//	chunk  = AES-256-GCM of 64 KiB, or of the rest: ciphertext tag:16
//	nonce  = chunkNumber:11 isLast:1
//
// So 100 KiB become 52 + (65536 + 16) + (36864 + 16) bytes. The salt gives each object its own key, so no nonce repeats. The number
// exposes reordered chunks, and the flag a truncated object. The CRC tells a damaged header from an unknown key or version.

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"io"
)

const (
	formatVersion = 1
	magic         = "MSEN"

	versionAt   = 4
	idAt        = versionAt + 4
	saltAt      = idAt + idBytes
	crcAt       = saltAt + 32
	headerBytes = crcAt + 4

	chunkBytes  = 64 << 10
	tagBytes    = 16
	sealedBytes = chunkBytes + tagBytes
)

type header [headerBytes]byte

func newHeader(k Key) (h header) {
	copy(h[:], magic)
	binary.BigEndian.PutUint32(h[versionAt:], formatVersion)
	copy(h[idAt:], k.rawID())
	_, _ = rand.Read(h[saltAt:crcAt]) // never fails
	binary.BigEndian.PutUint32(h[crcAt:], crc32.ChecksumIEEE(h[:crcAt]))
	return h
}

func (h header) intact() bool {
	return string(h[:versionAt]) == magic && binary.BigEndian.Uint32(h[crcAt:]) == crc32.ChecksumIEEE(h[:crcAt])
}

func (h header) version() uint32 { return binary.BigEndian.Uint32(h[versionAt:]) }

func (h header) keyID() string { return hex.EncodeToString(h[idAt:saltAt]) }

func (h header) cipher(k Key) (cipher.AEAD, error) {
	derived, err := hkdf.Key(sha256.New, k.secret[:], h[saltAt:crcAt], "millstream object", keyBytes)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(derived)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

func nonce(chunk int64, last bool) []byte {
	n := make([]byte, 12)
	if binary.BigEndian.PutUint64(n[3:], uint64(chunk)); last {
		n[11] = 1
	}
	return n
}

// plainSize is the size of the plaintext in so many stored bytes. It is the inverse of storedSize.
func plainSize(stored int64) int64 {
	body := max(stored-headerBytes, 0)
	return body/sealedBytes*chunkBytes + max(body%sealedBytes-tagBytes, 0)
}

func storedSize(plain int64) int64 { return headerBytes + plain + chunksOf(plain)*tagBytes }

func chunksOf(plain int64) int64 { return max(1, (plain+chunkBytes-1)/chunkBytes) }

// encrypt writes one object with what write produces.
func encrypt(out io.Writer, k Key, write func(io.Writer) error) (err error) {
	w := &chunkWriter{out: out, header: newHeader(k), buffer: make([]byte, 0, sealedBytes)}
	if w.cipher, err = w.header.cipher(k); err != nil {
		return err
	}
	if _, err := out.Write(w.header[:]); err != nil {
		return err
	}
	if err := write(w); err != nil {
		return err
	}
	if w.err == nil {
		w.seal(w.buffer, true)
	}
	return w.err
}

// chunkWriter keeps a full chunk until more bytes follow, because only then is it known not to be the last.
type chunkWriter struct {
	out    io.Writer
	header header
	cipher cipher.AEAD
	buffer []byte
	next   int64
	err    error
}

func (w *chunkWriter) Write(p []byte) (written int, _ error) {
	for written < len(p) && w.err == nil {
		if len(w.buffer) == 0 && len(p)-written > chunkBytes {
			w.seal(p[written:written+chunkBytes], false)
			written += chunkBytes
		} else if n := min(len(p)-written, chunkBytes-len(w.buffer)); n > 0 {
			w.buffer = append(w.buffer, p[written:written+n]...)
			written += n
		} else {
			w.seal(w.buffer, false)
		}
	}
	return written, w.err
}

func (w *chunkWriter) seal(plain []byte, last bool) {
	_, w.err = w.out.Write(w.cipher.Seal(w.buffer[:0], nonce(w.next, last), plain, w.header[:]))
	w.buffer, w.next = w.buffer[:0], w.next+1
}
