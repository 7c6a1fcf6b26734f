// The build puts this file into a bundle of its own, which only a manager that signs a certificate loads.

import "reflect-metadata";

export * from "@peculiar/x509";
