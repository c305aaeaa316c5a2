package calls

// QuotaExceeded is part of the message of a POLICY_VIOLATION that rejects an HTTP caller above its quota.
const QuotaExceeded = " quota: try again in "
