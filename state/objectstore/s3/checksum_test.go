package s3_test

import (
	"crypto/md5"
	"encoding/base64"
	"errors"
	"hash"
	"hash/crc32"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/state/objectstore"
)

const crcHeader = "X-Amz-Checksum-Crc32c"

// checksumServer takes multipart uploads, and treats CRC-32C as its name says.
type checksumServer struct {
	name string

	mu       sync.Mutex
	open     int               // uploads
	parts    map[string]string // the checksum that was verified, by number
	verified []string          // likewise, for the parts of all complete uploads
}

func (s *checksumServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	body, _ := io.ReadAll(r.Body)
	switch name := step(r); {
	case s.name == "refuses the algorithm" && r.Header.Get("X-Amz-Checksum-Algorithm") != "":
		respond(w, http.StatusNotImplemented, errorOf("NotImplemented"))
	case s.name == "refuses the completion" && name == "uploadId" && strings.Contains(string(body), "CRC32C"):
		respond(w, http.StatusBadRequest, errorOf("MalformedXML"))
	case name == "uploads":
		s.open, s.parts = s.open+1, map[string]string{}
		respond(w, http.StatusOK, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
	case name == "partNumber":
		s.takePart(w, r, body)
	case name == "uploadId":
		s.open, s.verified = s.open-1, append(s.verified, s.parts["1"], s.parts["2"])
		respond(w, http.StatusOK, "<CompleteMultipartUploadResult><Bucket>bucket</Bucket><ETag>e</ETag></CompleteMultipartUploadResult>")
	default:
		s.open--
		w.WriteHeader(http.StatusNoContent)
	}
}

func (s *checksumServer) takePart(w http.ResponseWriter, r *http.Request, body []byte) {
	matches := func(header string, h hash.Hash) bool {
		h.Write(body)
		return r.Header.Get(header) == base64.StdEncoding.EncodeToString(h.Sum(nil))
	}
	w.Header().Set("ETag", `"e"`)
	verified := "none"
	switch crc := r.Header.Get(crcHeader); {
	case r.Header.Get("X-Amz-Content-Sha256") != "UNSIGNED-PAYLOAD":
		verified = "sha"
	case crc == "", s.name == "ignores", s.name == "ignores later" && s.verified != nil:
	case s.name == "refuses the header":
		respond(w, http.StatusBadRequest, errorOf("InvalidArgument"))
	case s.name == "fails":
		respond(w, http.StatusInternalServerError, errorOf("InternalError"))
	case s.name == "repeats":
		w.Header().Set(crcHeader, crc)
	case s.name == "miscalculates", !matches(crcHeader, crc32.New(crc32.MakeTable(crc32.Castagnoli))):
		respond(w, http.StatusBadRequest, errorOf("BadDigest"))
	default:
		w.Header().Set(crcHeader, crc)
		verified = "crc"
	}
	if matches("Content-Md5", md5.New()) {
		verified = "md5"
	}
	s.parts[r.URL.Query().Get("partNumber")] = verified
}

// Goal: every stored part has a checksum that its server verifies, CRC-32C where possible, and no upload stays open. Method: two uploads
// of two parts to each kind of server.
func TestChecksumOfEachServer(t *testing.T) {
	const allMD5 = "md5 md5 md5 md5"
	data := make([]byte, multipartBytes)
	for name, want := range map[string]string{
		"verifies": "crc crc crc crc", "ignores later": "crc crc md5 md5", "ignores": allMD5, "repeats": allMD5, "fails": allMD5,
		"miscalculates": allMD5, "refuses the header": allMD5, "refuses the algorithm": allMD5, "refuses the completion": "md5 md5",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := &checksumServer{name: name}
			store := open(t, mock(t, server.ServeHTTP), "s3://bucket")
			if err := objectstore.PutBytes(t.Context(), store, "key", data); !errors.Is(err, objectstore.ErrUnavailable) {
				check(t, err)
			}
			check(t, objectstore.PutBytes(t.Context(), store, "key", data))
			server.mu.Lock()
			defer server.mu.Unlock()
			if got := strings.Join(server.verified, " "); got != want || server.open != 0 {
				t.Errorf("the server has verified %s, want %s; %d uploads are open", got, want, server.open)
			}
		})
	}
}
