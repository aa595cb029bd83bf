/** Orders certificates from an ACME authority (RFC 8555). */
export {}
