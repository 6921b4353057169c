package s3_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/objectstore"
)

const multipartBytes = 17<<20 + 1

// step names the S3 operation of a request.
func step(r *http.Request) string {
	for _, parameter := range []string{"list-type", "uploads", "partNumber", "uploadId"} {
		if r.URL.Query().Has(parameter) && r.Method != http.MethodDelete {
			return parameter
		}
	}
	if r.Header.Get("X-Amz-Copy-Source") != "" {
		return "copy"
	}
	return r.Method
}

// scripted is a store whose server responds properly, except where odd reports true. Every key has an object of five bytes.
func scripted(t *testing.T, attempts int, odd func(http.ResponseWriter, *http.Request) bool) objectstore.Store {
	config := mock(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("ETag", `"`+r.URL.Path+`"`) // a web server sends both with a static page too
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		switch {
		case r.Header.Get("X-Amz-Checksum-Algorithm") != "": // a probe is not retried
			respond(w, http.StatusNotImplemented, errorOf("NotImplemented"))
		case odd(w, r):
		case step(r) == http.MethodGet, step(r) == http.MethodHead:
			http.ServeContent(w, r, "", time.Time{}, strings.NewReader("12345"))
		case step(r) == http.MethodDelete:
			w.WriteHeader(http.StatusNoContent)
		default:
			respond(w, http.StatusOK, map[string]string{
				"list-type": page("", "a"),
				"uploads":   "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>",
				"uploadId":  "<CompleteMultipartUploadResult><Bucket>bucket</Bucket><ETag>e</ETag></CompleteMultipartUploadResult>",
				"copy":      "<CopyObjectResult><ETag>e</ETag></CopyObjectResult>",
			}[step(r)])
		}
	})
	config.Attempts = attempts
	return open(t, config, "s3://bucket")
}

func respond(w http.ResponseWriter, status int, body string) bool {
	w.WriteHeader(status)
	_, _ = io.WriteString(w, body)
	return true
}

func errorOf(code string) string { return "<Error><Code>" + code + "</Code></Error>" }

// page is a listing whose keys are also their storage classes.
func page(next string, keys ...string) string {
	text := fmt.Sprintf("<ListBucketResult><IsTruncated>%t</IsTruncated><NextContinuationToken>%s</NextContinuationToken>", next != "", next)
	for _, key := range keys {
		text += fmt.Sprintf("<Contents><Key>%[1]s</Key><StorageClass>%[1]s</StorageClass></Contents>", key)
	}
	return text + "</ListBucketResult>"
}

// listing joins the keys, with a star after each archived one.
func listing(t *testing.T, s objectstore.Store) (keys string, _ error) {
	for o, err := range s.List(t.Context(), "") {
		if err != nil {
			return "error", err
		}
		if keys += o.Key; o.Archived {
			keys += "*"
		}
	}
	return keys, nil
}

// perform calls the method that sends a step.
func perform(t *testing.T, s objectstore.Store, step string) (err error) {
	switch ctx := t.Context(); step {
	case "list-type":
		_, err = listing(t, s)
	case http.MethodGet:
		var data []byte
		if data, err = objectstore.GetBytes(ctx, s, "key", 999); err == nil && string(data) != "12345" {
			t.Errorf("it reads %q", data)
		}
	case http.MethodPut:
		err = objectstore.PutBytes(ctx, s, "key", []byte("x"))
	case http.MethodDelete:
		err = s.Delete(ctx, "key")
	case "copy":
		err = s.Copy(ctx, "key", s, "original")
	default:
		err = objectstore.PutBytes(ctx, s, "key", make([]byte, multipartBytes))
	}
	return err
}

// Goal: no operation takes an error, a page or nothing with status 200 for a result. Method: the first response of each step is odd, and
// the step must be sent again.
func TestOddSuccessIsRetried(t *testing.T) {
	steps := map[string]int32{"list-type": 1, "GET": 2, "PUT": 1, "DELETE": 1, "copy": 1, "uploads": 1, "partNumber": 2, "uploadId": 1}
	for name, usual := range steps {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, body := range []string{errorOf("NoSuchKey"), "<html><body>maintenance</body></html>", ""} {
				var sent atomic.Int32
				err := perform(t, scripted(t, 2, func(w http.ResponseWriter, r *http.Request) bool {
					if step(r) != name || sent.Add(1) > 1 {
						return false
					}
					if body == "" {
						w.Header().Del("ETag")
					}
					return respond(w, http.StatusOK, body)
				}), name)
				if err != nil || sent.Load() != usual+1 {
					t.Errorf("after %q, %d requests: %v", body, sent.Load(), err)
				}
			}
		})
	}
}

// Goal: only the store's own word makes an object missing, damaged, archived or denied. Method: a lasting response to one step.
func TestCauses(t *testing.T) {
	for _, c := range []struct {
		step   string
		status int
		body   string
		want   error
	}{
		{"GET", 404, errorOf("NoSuchKey"), objectstore.ErrNotFound}, {"GET", 404, "<html/>", nil}, {"GET", 416, "", nil},
		{"GET", 200, "", nil}, {"GET", 500, errorOf("NoSuchKey"), nil}, {"DELETE", 404, "", nil}, {"PUT", 404, errorOf("NoSuchKey"), nil},
		{"list-type", 404, errorOf("NoSuchKey"), nil}, {"list-type", 200, errorOf("InternalError"), nil},
		{"GET", 403, errorOf("InvalidObjectState"), objectstore.ErrArchived}, {"PUT", 403, errorOf("AccessDenied"), objectstore.ErrDenied},
		{"DELETE", 409, errorOf("ObjectLockedByBucketPolicy"), objectstore.ErrDenied},
	} {
		s := scripted(t, 1, func(w http.ResponseWriter, r *http.Request) bool {
			return step(r) == c.step && respond(w, c.status, c.body)
		})
		err := perform(t, s, c.step)
		for _, cause := range []error{objectstore.ErrNotFound, objectstore.ErrDamaged, objectstore.ErrArchived, objectstore.ErrDenied} {
			if err == nil || errors.Is(err, cause) != errors.Is(c.want, cause) {
				t.Errorf("%v: %v", c, err)
			}
		}
		if o, _ := s.Stat(t.Context(), "key"); errors.Is(c.want, objectstore.ErrArchived) != (o.Archived && o.Size == 5) {
			t.Errorf("%v: Stat gives %+v", c, o)
		}
	}
}

// Goal: a listing has every key once, or fails. Method: a first page, and several second ones.
func TestPages(t *testing.T) {
	adding := func(element string) string { return strings.Replace(page(""), "<Is", element+"<Is", 1) }
	for second, want := range map[string]string{
		page("2"): "ABz", page("", "GLACIER", "GLACIER_IR"): "ABGLACIER*GLACIER_IR", page("", "a/b", "a-b"): "ABa/ba-b",
		page("1", "A", "B"): "error", page("", "A", "B"): "error", page("2", "B", "C"): "error", page("1"): "error",
		page("", "C", "D")[:150]: "error", "<ListBucketResult/>": "error", adding("<KeyCount>2</KeyCount>"): "error",
		adding("<Prefix>other/</Prefix>"): "error", adding("<ContinuationToken>2</ContinuationToken>"): "error",
	} {
		pages := map[string]string{"": page("1", "A", "B"), "1": second, "2": page("", "z")}
		got, err := listing(t, scripted(t, 1, func(w http.ResponseWriter, r *http.Request) bool {
			return respond(w, http.StatusOK, pages[r.URL.Query().Get("continuation-token")])
		}))
		if got != want {
			t.Errorf("%s gives %s, want %s: %v", second, got, want, err)
		}
	}
}

// Goal: in a bucket that forbids overwriting, a retry succeeds exactly if the lost attempt has stored the object. Method: the first write
// times out at a gateway, and later ones are denied. The object has the metadata of that write, or none.
func TestRetryWithoutOverwriting(t *testing.T) {
	const metadata = "X-Amz-Meta-Millstream-Upload"
	for _, name := range []string{"PUT", "uploadId", "copy"} {
		for stored, want := range map[bool]error{true: nil, false: objectstore.ErrDenied} {
			var timedOut atomic.Bool
			var nonce atomic.Value
			nonce.Store("of the original")
			err := perform(t, scripted(t, 2, func(w http.ResponseWriter, r *http.Request) bool {
				if sent := r.Header.Get(metadata); sent != "" {
					nonce.Store(sent)
				}
				if stored {
					w.Header().Set(metadata, nonce.Load().(string))
				}
				if step(r) == name && !timedOut.Swap(true) {
					return respond(w, http.StatusGatewayTimeout, "")
				}
				return (step(r) == name || step(r) == "PUT") && respond(w, http.StatusForbidden, errorOf("AccessDenied"))
			}), name)
			if !errors.Is(err, want) {
				t.Errorf("%s, stored %t: %v", name, stored, err)
			}
		}
	}
}
