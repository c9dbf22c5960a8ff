// Package mustchange reports code that an enforcing guard rejects. Where nothing is enforced, that is a warning.
package mustchange

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"runtime"
	"sync"
)

// Prefix begins the text of such an error.
const Prefix = "fencedlock: the code must change: "

// framework matches the functions between the application and this library.
var framework = regexp.MustCompile(`^(fencedlock\.dev/clients/go[./]|database/sql\.|sync\.|gorm\.io/|entgo\.io/|github\.com/(jmoiron|uptrace|jackc)/)`)

var logged sync.Map

// Report returns err if the guard enforces or a test asks for that. Otherwise it logs err, once for each line of the application.
func Report(ctx context.Context, err error, isEnforced bool) error {
	if isEnforced || os.Getenv("FENCEDLOCK_STRICT") == "true" {
		return err
	}

	message := fmt.Sprintf("%v (at %s). It can fail in production", err, caller())
	if _, isRepeated := logged.LoadOrStore(message, nil); !isRepeated {
		slog.WarnContext(ctx, message)
	}
	return nil
}

func caller() string {
	var counters [64]uintptr
	frames := runtime.CallersFrames(counters[:runtime.Callers(2, counters[:])])
	for {
		frame, hasMore := frames.Next()
		if !hasMore || !framework.MatchString(frame.Function) {
			return fmt.Sprintf("%s:%d", frame.File, frame.Line)
		}
	}
}
